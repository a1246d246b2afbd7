using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Restores;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>An encrypted continuous backup of an idle cluster to a directory, with a standby.</summary>
public sealed class IdleLogTests : IDisposable
{
    private readonly StandbyScene _scene = new();

    public IdleLogTests()
    {
        Source.UserKey = new byte[32];
        _scene.Follower = _scene.NewFollower();
        _scene.Follow(3);
        Source.Writes.IsStopped = true;
        _scene.Follow(7);
    }

    private BackupScene Source => _scene.Source;

    public void Dispose() => _scene.Dispose();

    [Scenario]
    public void No_file_is_added_while_the_recovery_window_and_the_standby_advance()
    {
        var (files, step) = (Source.Storage.Files.Count, _scene.Role.Step);
        for (var round = 0; round < 10; round++)
        {
            _scene.Follow(1);
            Assert.InRange(Source.Second - _scene.Role.AppliedUntil!.Value.ToUnixTimeSeconds(), 0, 1);
        }

        Assert.Equal((files, step + 10), (Source.Storage.Files.Count, _scene.Role.Step));
        var until = Source.Covered.Single().Until;
        Source.Check(until);
        Assert.Equal(until, Source.Source(null).RecoveryPoint);
        // Without a running backup, the standby must not claim that it is up to date.
        Source.Pass(5);
        _scene.Follow(0);
        Assert.Equal(until, _scene.Promote(_scene.Backup));
    }

    [Scenario]
    public void A_heartbeat_does_not_cover_a_missing_segment()
    {
        var (files, applied) = (Source.Storage.Files.Keys.ToList(), _scene.Role.AppliedUntil);
        Done(Source.Cluster.PutAsync("default", "late", "", null, default));
        Source.Save(8);
        foreach (var name in Source.Storage.Files.Keys.Except(files).ToList()) Source.Storage.Files.Remove(name);
        _scene.Follow(0);

        Assert.Equal(applied, _scene.Role.AppliedUntil);
        Assert.InRange(Source.Covered.Single().Until, 0, applied!.Value.ToUnixTimeSeconds());
    }

    [Scenario(false)]
    [Scenario(true)]
    public void A_definition_that_ends_an_idle_period_does_not_apply_to_it(bool isRestarted)
    {
        var idle = Source.Covered.Single().Until;
        if (isRestarted) Source.EndKvctl();
        Source.Cluster.Call(client => client.Keyspaces.SetQuotaAsync("default", 1));
        Source.Save(5);

        Assert.Equal(0, Source.Source(idle).Keyspaces.Sum(keyspace => keyspace.Definition.QuotaBytes));
        Assert.Equal(1, Source.Source(null).Keyspaces.Sum(keyspace => keyspace.Definition.QuotaBytes));
    }

    [Scenario]
    public void A_corrupt_heartbeat_is_reported_by_verify_and_prevents_no_restore()
    {
        var name = $"{Source.Covered.Single().Log.Name}/{LogHeartbeat.Name}";
        Source.Storage.Files[name][20] ^= 1;

        var error =
            Assert.Throws<KvBackupException>(() => Done(BackupVerifier.RunAsync(Source.Storage, null, default)));
        Assert.Contains($"{name} is corrupt", error.Message, StringComparison.Ordinal);
        Source.Check(Source.Covered.Single().Until);
    }

    [Scenario]
    public void Pruning_deletes_the_heartbeat_with_its_log()
    {
        var old = Source.Covered.Single();
        Source.EndKvctl();
        Done(Source.Cluster.ReleaseAsync(old.Last.Name, default));
        Source.Save(4);
        Source.Prune(new KvPruneOptions(), Source.GetUtcNow().AddDays(2));

        Assert.Null(Done(Source.Storage.ListAsync(old.Log.Name, default)));
    }

    [Scenario]
    public void Checking_and_summarizing_a_log_keeps_only_its_last_manifests_in_memory()
    {
        Done(Source.Cluster.PutAsync("default", "late", "", null, default));
        Source.Save(4);
        var window = Source.Covered.Single();
        var (summary, read) = (new LogSummary(window.Base.Manifest), new List<WeakReference>());
        foreach (var segment in window.Log.CheckAsync(1, window.Last.Number, default).ToBlockingEnumerable())
        {
            summary.Add(segment);
            read.Add(new WeakReference(segment.Ranges));
            if (segment.Number < window.Last.Number) continue;
            GC.Collect();
            Assert.DoesNotContain(read[..4], manifest => manifest.IsAlive);
        }
        Assert.InRange(summary.Count, 9, 20);
    }
}
