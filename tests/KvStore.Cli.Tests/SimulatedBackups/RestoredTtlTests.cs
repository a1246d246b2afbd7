using KvStore.Client;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

public sealed class RestoredTtlTests
{
    [Scenario]
    public void A_point_in_time_restore_gives_each_key_the_ttl_that_it_had_at_the_recovery_point()
    {
        using var scene = new BackupScene(1);
        var expiries = new Dictionary<string, DateTimeOffset>();
        Put("in the full backup", seconds: 100);
        scene.Save(4);
        Put("in the log", seconds: 50);
        Put("expired before it was saved", seconds: 4);
        var point = scene.Second + 2;
        scene.Pass(6);
        scene.Save(3);

        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, point));
        var restored = target.Entries("default").FindAll(entry => expiries.ContainsKey(entry.KeyText));
        Assert.Equal(expiries.Keys.Order(), restored.Select(entry => entry.KeyText));
        foreach (var entry in restored)
        {
            var expected = expiries[entry.KeyText] - DateTimeOffset.FromUnixTimeSeconds(point);
            Assert.Equal(expected.TotalSeconds, Assert.NotNull(entry.TimeToLive).TotalSeconds, tolerance: 0.5);
        }

        void Put(string key, int seconds)
        {
            var ttl = TimeSpan.FromSeconds(seconds);
            Done(scene.Cluster.PutAsync("default", key, "1", new KvWriteOptions { TimeToLive = ttl }, default));
            expiries[key] = scene.World.WallClock + ttl;
        }
    }

    [Scenario]
    public void A_full_backup_keeps_a_key_whose_lease_ended_because_the_key_was_rewritten_during_the_backup()
    {
        using var scene = new BackupScene(1);
        PutWithOwnLease(scene, "first");
        scene.Cluster.BeforeListingLeases = () => PutWithOwnLease(scene, "second");
        Done(scene.CreateAsync(scene.Cluster));
        AssertRestoredWithLease(scene, at: null, "first");
    }

    [Scenario]
    public void A_full_backup_keeps_a_key_that_moved_to_another_lease_before_the_old_one_was_revoked()
    {
        using var scene = new BackupScene(1);
        var old = PutWithNewLease("first");
        scene.Cluster.BeforeListingLeases = () =>
        {
            PutWithNewLease("second");
            scene.World.Nodes[0].Node.Writes.Propose(new StateMachine.Leases.LeaseId(old.Value).Owner,
                new GroupCommand { RevokeLease = new() { Lease = old.Value } }, scene.World.SoonEnough,
                Node.Calls.CallRetry.UntilAnswered, static (_, _, _) => { });
            scene.Pass(1);
            Assert.Null(Done(scene.Cluster.FindLeaseAsync(old, default)));
        };
        Done(scene.CreateAsync(scene.Cluster));

        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, at: null));
        var restored = Assert.Single(target.Entries("default"), entry => entry.KeyText == "leased");
        Assert.Equal(("first", false), (restored.ValueText, restored.Lease.IsNone));

        KvLeaseId PutWithNewLease(string value)
        {
            var lease = Done(scene.Cluster.GrantAsync(TimeSpan.FromHours(1), "default", "leased", default));
            Done(scene.Cluster.PutAsync("default", "leased", value, new KvWriteOptions { Lease = lease }, default));
            return lease;
        }
    }

    [Scenario]
    public void A_point_in_time_restore_keeps_the_ttl_of_a_lease_that_ended_before_the_log_could_query_it()
    {
        using var scene = new BackupScene(1);
        scene.Save(3);
        PutWithOwnLease(scene, "first");
        var point = scene.Second + 2;
        scene.Pass(4);
        PutWithOwnLease(scene, "second");
        scene.Save(3);
        AssertRestoredWithLease(scene, point, "first");
    }

    /// <summary>Writes as the SDK's <c>PutAsync(key, value, timeToLive)</c> does, with a TTL of one hour.</summary>
    private static void PutWithOwnLease(BackupScene scene, string value)
    {
        var grant = new GrantLease { TimeToLiveUs = 3_600_000_000, EndsWithKeys = true };
        var lease = new KvLeaseId((ulong)StandbyScene
            .ResultOf(scene.World, scene.World.RangeOf("leased").Group, new() { GrantLease = grant }).Number);
        Done(scene.Cluster.PutAsync("default", "leased", value, new KvWriteOptions { Lease = lease }, default));
    }

    private static void AssertRestoredWithLease(BackupScene scene, long? at, string value)
    {
        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, at));
        var restored = Assert.Single(target.Entries("default"), entry => entry.KeyText == "leased");
        Assert.Equal(value, restored.ValueText);
        Assert.InRange(Done(target.FindLeaseAsync(restored.Lease, default))!.TtlMs, 3_597_000, 3_600_100);
    }
}
