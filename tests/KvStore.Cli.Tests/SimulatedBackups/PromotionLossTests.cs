using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Following;
using KvStore.Backup.Full;
using KvStore.Backup.Standby;
using KvStore.Client.Indexes;
using KvStore.Client.Standby;
using KvStore.Metamorphic.Stack;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A promotion never silently gives up stored writes or opens a second history.</summary>
public sealed class PromotionLossTests : IDisposable
{
    private readonly StandbyScene _scene = new();

    /// <summary>The manifest of the first segment that the standby lacks.</summary>
    private readonly string _next;

    public PromotionLossTests()
    {
        _scene.Follow(5);
        var window = Source.Covered.Single();
        _next = $"{window.Log.Name}/{LogFolder.ManifestName(window.Last.Number + 1)}";
        Source.Save(6);
    }

    private BackupScene Source => _scene.Source;

    public void Dispose() => _scene.Dispose();

    [Scenario(1)]
    [Scenario(3)]
    [Scenario(6)]
    public void Missing_manifests_are_named_and_the_promotion_succeeds_once_they_arrive(int count)
    {
        var (files, until) = (Source.Storage.Files, Source.Covered.Single().Until);
        var late = files.SkipWhile(file => file.Key != _next).Where(file => Path.GetExtension(file.Key) == ".json")
            .Take(count).ToList();
        foreach (var file in late) files.Remove(file.Key);

        var message = AssertRefused($"{_next} is missing", () => _scene.Promote(_scene.Backup));
        Assert.Equal(count < 6, message.Contains(RecoveryPoints.Format(until), StringComparison.Ordinal));
        foreach (var file in late) files[file.Key] = file.Value;
        Assert.Equal(until, _scene.Promote(_scene.Backup));
    }

    [Scenario]
    public void A_name_that_is_cached_as_missing_is_awaited_or_named()
    {
        var (until, expiry) = (Source.Covered.Single().Until, Source.Second + 100);
        Source.Writes.IsStopped = true;
        Source.Storage.IsCachedAsMissing = name => name == _next && Source.Second < expiry;
        var promotion = new Promotion(_scene.Standby, _scene.Backup, Source, Source.Notices, _ =>
        {
            Source.Pass(10);
            return Task.CompletedTask;
        });

        AssertRefused($"{_next} is listed, but cannot be read", () => Done(promotion.RunAsync(new(), default)));
        Assert.Equal(until, Done(promotion.RunAsync(new(), default)).ToUnixTimeSeconds());
        _scene.Check(until);
    }

    [Scenario]
    public void A_follower_does_not_take_a_name_that_is_cached_as_missing_for_a_gap()
    {
        Done(Source.CreateAsync(Source.Cluster));
        Source.Save(6);
        Source.Storage.IsCachedAsMissing = name => name == _next;
        _scene.Follow(0);

        Assert.Empty(Source.Told);
    }

    [Scenario]
    public void A_newer_log_without_a_full_backup_is_named()
    {
        Source.EndKvctl();
        Done(Source.Cluster.ReleaseAsync(Source.Covered[0].Last.Name, default));
        Source.Save(1);

        AssertRefused("after a gap the backup continues", () => _scene.Promote(_scene.Backup));
    }

    [Scenario]
    public void A_full_backup_that_is_newer_than_the_log_is_named()
    {
        Source.EndKvctl();
        Source.Pass(12);
        var newer = Done(Source.CreateAsync(Source.Cluster));
        _scene.Promote(_scene.Backup);

        Assert.Contains(Source.Told, warning => warning.Contains(newer.Folder.Path, StringComparison.Ordinal));
    }

    [Scenario]
    public void A_time_beyond_the_log_costs_no_delay_and_a_repeated_promotion_needs_the_same_time()
    {
        _scene.Follower = _scene.NewFollower(new() { Delay = TimeSpan.FromHours(1) });
        _scene.Follow(0);
        var applied = _scene.Role.AppliedUntil!.Value;

        AssertRefused("before the recovery point", () => PromoteTo(3600));
        Assert.Equal((KvClusterRoleKind.Standby, applied), (_scene.Role.Kind, _scene.Role.AppliedUntil));
        Assert.Equal(PromoteTo(2), PromoteTo(2));
        Assert.Contains("has fixed the recovery point", Assert.Throws<KvBackupException>(() => PromoteTo(3)).Message,
            StringComparison.Ordinal);

        long PromoteTo(int seconds) =>
            _scene.Promote(_scene.Backup, new() { RecoveryPoint = applied.AddSeconds(seconds) });
    }

    [Scenario]
    public void Stopping_at_a_time_keeps_an_index_that_was_dropped_just_after_it_as_a_restore_does()
    {
        Source.Cluster.Call(client => client.Indexes.CreateAsync(new("json/", "name", new KvIndexField("/name"))));
        Source.Save(2);
        Source.Pass(2);
        var point = Source.Second;
        Source.Cluster.Call(client => client.Indexes.DropAsync("json/", "name"));
        Source.Save(1);
        _scene.Follower = _scene.NewFollower(new() { Delay = TimeSpan.FromSeconds(Source.Second - point) });
        _scene.Follow(0);

        Assert.Single(Source.Source(point).Keyspaces.SelectMany(keyspace => keyspace.Definition.Indexes ?? []));
        Assert.Single(Indexes());
        _scene.Follow(3);
        Assert.Empty(Indexes());

        IEnumerable<StoredIndexDefinition> Indexes() =>
            StandbyPosition.Of(_scene.Role)!.Keyspaces.Live.SelectMany(keyspace => keyspace.Indexes ?? []);
    }

    [Scenario(IsLong = true)]
    public void Every_command_reports_that_another_standby_has_been_promoted()
    {
        const string Replaced = "the standby other has replaced";
        _scene.Follow(0);
        PromoteOther();

        AssertRefused(Replaced, () => _scene.Promote(_scene.Backup));
        AssertRefused(Replaced,
            () => Done(_scene.Switchover.RunAsync(_scene.Primary, _scene.Backup, StandbyScene.Wait, default)));
        Source.Pass(11);
        _scene.Follow(0);
        Assert.Contains(Replaced, Assert.Throws<KvBackupException>(() => Source.Source(null)).Message,
            StringComparison.Ordinal);
        Assert.Single(Source.Told, warning => warning.StartsWith(Replaced, StringComparison.Ordinal));
        _scene.Promote(backup: null);
        Assert.Contains("another standby", Source.Told[1], StringComparison.Ordinal);
        Assert.StartsWith(Replaced, Assert.Throws<KvBackupException>(() => _scene.Promote(_scene.Backup)).Message,
            StringComparison.Ordinal);
    }

    [Scenario(false, "the standby other has replaced")]
    [Scenario(true, "another standby may have been promoted")]
    public void Of_two_concurrent_promotions_only_one_opens_its_standby(bool isMarkerCachedAsMissing, string reason)
    {
        Source.Storage.IsCachedAsMissing = name => isMarkerCachedAsMissing && name == "promoted.json";
        Source.Storage.Reading = (name, _) =>
        {
            if (name == _next && !Source.Storage.Files.ContainsKey("promoted.json")) PromoteOther();
            return Task.CompletedTask;
        };

        AssertRefused(reason, () => _scene.Promote(_scene.Backup));
    }

    /// <summary>A site that is wiped and set up again has its old cluster id.</summary>
    [Scenario]
    public void An_earlier_promotion_under_the_same_cluster_id_is_reported()
    {
        PromoteOther(Done(_scene.Cluster.MapAsync(default)).ClusterId);

        AssertRefused("has replaced the same primary", () => _scene.Promote(_scene.Backup));
        _scene.Promote(backup: null);
        Assert.Throws<KvBackupException>(() => _scene.Promote(_scene.Backup));
    }

    /// <summary>A command that lists both sites reaches the primary, which may itself have been promoted.</summary>
    [Scenario]
    public void A_promoted_cluster_is_not_taken_for_the_standby_of_its_own_backup()
    {
        _scene.Promote(_scene.Backup);
        using var own = new MemoryStorage(_scene.Life, Source);
        Done(new FullBackupWriter(_scene.Cluster, own, null, new(), Source, Source.Notices).CreateAsync(default));

        Assert.Contains("is already a primary", Assert.Throws<KvBackupException>(
            () => _scene.Promote(new FollowedBackup(own, null))).Message, StringComparison.Ordinal);
        Assert.DoesNotContain("promoted.json", own.Files.Keys);
    }

    [Scenario]
    public void A_corrupt_marker_prevents_a_promotion_but_no_restore()
    {
        Done(Source.Storage.CreateAsync("promoted.json", new byte[1], default));

        AssertRefused("promoted.json is corrupt", () => _scene.Promote(_scene.Backup));
        Source.Check(Source.Covered.Single().Until);
    }

    private void PromoteOther(string id = "other") =>
        Done(new PromotionMarker(_scene.Role.SourceClusterId, id, Source.GetUtcNow().AddHours(-1))
            .WriteAsync(Source.Storage, default));

    private string AssertRefused(string reason, Action promote)
    {
        var message = Assert.Throws<KvBackupException>(promote).Message;
        Assert.Contains(reason, message, StringComparison.Ordinal);
        Assert.Equal(0, StandbyScene.CountOpenRanges(_scene.World));
        return message;
    }
}
