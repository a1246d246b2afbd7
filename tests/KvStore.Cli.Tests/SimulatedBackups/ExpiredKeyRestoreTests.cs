using KvStore.Backup;
using KvStore.Backup.Restores;
using KvStore.Client;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Restores keys after some of their TTLs and leases have elapsed.</summary>
public sealed class ExpiredKeyRestoreTests : IDisposable
{
    private static readonly RestoreTarget Prefix = new("default", "s/", "default", "s/");

    private readonly BackupScene _scene = new(1);
    private readonly Dictionary<string, DateTimeOffset> _deadlines = [];

    public void Dispose() => _scene.Dispose();

    [Scenario(false, false)]
    [Scenario(false, true)]
    [Scenario(true, false)]
    [Scenario(true, true)]
    public void Expired_keys_are_left_out_and_the_others_keep_their_deadlines(bool isWhole, bool isPointInTime)
    {
        var at = Save(isPointInTime);
        _scene.Pass(30);
        using var target = _scene.NewCluster();

        var result = Restore(target, Skipping(isWhole), at);

        Assert.Equal(3, result.ExpiredKeys);
        if (!isWhole) Assert.Equal(7, result.Keys);
        AssertOnlyUnexpired(target, count: 7);
    }

    [Scenario]
    public void A_key_is_restored_if_its_lease_was_renewed_before_the_recovery_point()
    {
        _scene.Save(3);
        KvLeaseId lease = default;
        _scene.Cluster.Call(async client =>
        {
            lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromSeconds(20));
            await client.PutAsync("s/renewed", """{"id":"renewed"}""", new KvWriteOptions { Lease = lease });
        });
        _scene.Save(14);
        _scene.Cluster.Call(client => client.Leases.KeepAliveAsync(lease));
        var at = _scene.Second + 2;
        _scene.Save(9);
        using var target = _scene.NewCluster();

        var result = Restore(target, Skipping(isWhole: false), at);

        Assert.Equal((1, 0), (result.Keys, result.ExpiredKeys));
    }

    [Scenario]
    public void On_request_expired_keys_return_with_the_ttl_that_they_had_at_the_recovery_point()
    {
        Save(isPointInTime: false);
        _scene.Pass(30);
        using var target = _scene.NewCluster();

        var result = Restore(target, Prefix, at: null);

        Assert.Equal((10, 0), (result.Keys, result.ExpiredKeys));
        Assert.Equal(20, SecondsLeft(target, Entries(target).Single(entry => entry.KeyText == "s/ttl20")), 2.0);
    }

    [Scenario(false)]
    [Scenario(true)]
    public void A_resumed_restore_also_leaves_out_the_keys_that_have_expired_since_it_began(bool isWhole)
    {
        Save(isPointInTime: false);
        _scene.Pass(30);
        using var target = _scene.NewCluster();
        target.BeforeLoading = () => throw new IOException("killed");
        Assert.Throws<IOException>(() => Restore(target, Skipping(isWhole), at: null));
        target.BeforeLoading = null;
        _scene.Pass(30);
        target.World.RunFor(TimeSpan.FromSeconds(30));

        var refusal = Assert.Throws<KvBackupException>(
            () => Restore(target, Skipping(isWhole) with { SkipsExpired = false }, at: null));
        Assert.Contains("started with SkipExpired", refusal.Message, StringComparison.Ordinal);

        Assert.Equal(6, Restore(target, Skipping(isWhole), at: null).ExpiredKeys);
        AssertOnlyUnexpired(target, count: 4);
    }

    [Scenario]
    public void A_restore_that_may_have_written_expired_keys_resumes_in_that_way_and_warns()
    {
        Save(isPointInTime: false);
        using var target = _scene.NewCluster();
        target.BeforeLoading = () => throw new IOException("killed");
        Assert.Throws<IOException>(() => Restore(target, Prefix, at: null));
        target.BeforeLoading = null;
        _scene.Pass(30);

        Assert.Equal(10, Restore(target, Skipping(isWhole: false), at: null).Keys);

        Assert.Contains("revives expired keys", Assert.Single(_scene.Told), StringComparison.Ordinal);
    }

    [Scenario]
    public void The_marker_keeps_the_number_of_expired_keys_when_only_the_users_remain()
    {
        Save(isPointInTime: false);
        using var target = _scene.NewCluster();
        var marker = new RestoreMarker(target, Skipping(isWhole: true), _scene.Notices);
        Done(marker.BeginAsync(_scene.Source(at: null), default));
        Done(marker.EndKeysAsync(written: 7, expired: 3, fence: null, default));

        var result = Restore(target, Skipping(isWhole: true), at: null);

        Assert.Equal((7, 3), (result.Keys, result.ExpiredKeys));
    }

    private static RestoreTarget Skipping(bool isWhole) =>
        (isWhole ? RestoreTarget.WholeCluster : Prefix) with { SkipsExpired = true };

    private static List<KvEntry> Entries(SteppedCluster target) =>
        target.Connection.Run(() => target.Connection.Client.ScanAsync("s/").ToListAsync().AsTask());

    private static double SecondsLeft(SteppedCluster target, KvEntry entry) => entry.Lease.IsNone
        ? entry.TimeToLive!.Value.TotalSeconds : Done(target.FindLeaseAsync(entry.Lease, default))!.RemainingMs / 1e3;

    /// <summary>Saves a plain key, and keys with a TTL, a shared lease and their own lease for three periods.</summary>
    /// <returns>The recovery point, or null for a full backup.</returns>
    private long? Save(bool isPointInTime)
    {
        if (isPointInTime) _scene.Save(3);
        _scene.Cluster.Call(async client =>
        {
            await client.PutAsync("s/plain", """{"id":"plain"}""");
            foreach (var seconds in (int[])[20, 50, 600])
            {
                var ttl = TimeSpan.FromSeconds(seconds);
                var lease = await client.Leases.GrantUnattendedAsync(ttl);
                await client.PutAsync(Key("ttl"), Value("ttl"), new KvWriteOptions { TimeToLive = ttl });
                await client.PutAsync(Key("lease"), Value("lease"), new KvWriteOptions { Lease = lease });
                await client.PutAsync(Key("own"), Value("own"), ttl);

                string Value(string kind) => $$"""{"id":"{{kind}}{{seconds}}"}""";

                string Key(string kind)
                {
                    _deadlines[$"s/{kind}{seconds}"] = _scene.GetUtcNow() + ttl;
                    return $"s/{kind}{seconds}";
                }
            }
        });

        if (!isPointInTime)
        {
            Done(_scene.CreateAsync(_scene.Cluster));
            return null;
        }

        // The log records no renewals, so a renewable lease has its whole TTL at the recovery point.
        var at = _scene.Second + 2;
        foreach (var seconds in (int[])[20, 50, 600])
            _deadlines[$"s/lease{seconds}"] = DateTimeOffset.FromUnixTimeSeconds(at + seconds);

        _scene.Save(5);
        return at;
    }

    private KvRestoreResult Restore(SteppedCluster target, RestoreTarget selection, long? at) =>
        Done(new Restorer(target, selection, _scene, _scene.Notices).RunAsync(_scene.Source(at), null, default));

    private void AssertOnlyUnexpired(SteppedCluster target, int count)
    {
        var now = _scene.GetUtcNow();
        var entries = Entries(target);
        string[] unexpired = ["s/plain", .. _deadlines.Where(each => each.Value > now).Select(each => each.Key)];
        Assert.Equal(count, entries.Count);
        Assert.Equal(unexpired.Order(StringComparer.Ordinal), entries.Select(entry => entry.KeyText));
        foreach (var entry in entries.Where(entry => entry.KeyText != "s/plain"))
            Assert.Equal((_deadlines[entry.KeyText] - now).TotalSeconds, SecondsLeft(target, entry), tolerance: 2);
    }
}
