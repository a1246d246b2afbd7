using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Node.Backups;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Checks which recovery points a continuous backup covers, and that it reports gaps.</summary>
public sealed class CoveredMomentsTests
{
    [Scenario]
    public void The_second_before_a_deletion_has_everything_even_if_kvctl_was_down()
    {
        using var scene = new BackupScene(1);
        scene.Save(3);
        scene.EndKvctl();
        Put(scene, "user/1", "ada");
        Put(scene, "user/1", "grace");
        scene.Pass(5 - scene.World.WallClock.Millisecond / 1000.0);
        var second = scene.Second;
        Done(scene.Cluster.DeleteAsync("default", "user/1", null, default));
        scene.Pass(5);
        scene.Save(1);
        Assert.Contains(scene.Check(second), entry => entry is { KeyText: "user/1", ValueText: "grace", Version: 2 });
        Assert.DoesNotContain(scene.Check(second + 1), entry => entry.KeyText == "user/1");
    }

    [Scenario]
    public void A_moment_that_is_not_covered_is_refused_with_those_that_are()
    {
        using var scene = new BackupScene(1);
        scene.Save(5);
        var covered = scene.Covered.Single();
        foreach (var at in (long[])[covered.From - 1, covered.Until + 1])
            Assert.Equal(
                $"memory does not cover {RecoveryPoints.Format(at)}: it covers {RecoveryPoints.Format(covered.From)} to "
                + RecoveryPoints.Format(covered.Until),
                    Assert.Throws<KvBackupException>(() => scene.Source(at)).Message);
    }

    [Scenario("0000000005.json")]
    [Scenario("0000000005.jsonl.zst")]
    public void A_missing_file_ends_what_is_covered_until_the_next_full_backup(string lost)
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        var until = scene.Covered.Single().Until;
        scene.Save(3);
        var name = scene.Storage.Files.Keys.Single(file => Path.GetFileName(file) == lost);
        scene.Storage.Files.Remove(name);
        Assert.Equal(until, scene.Covered.Single().Until);
        Assert.Equal($"memory/{name} is missing", Assert.Throws<KvBackupException>(() => scene.Source(null)).Message);
        scene.EndKvctl();
        scene.Save(4);
        scene.Check(scene.Covered[1].From);
    }

    [Scenario]
    public void A_listing_that_is_late_hides_no_segment()
    {
        using var scene = new BackupScene(1);
        scene.Save(3);
        var listed = scene.Storage.Files.Keys.ToHashSet();
        scene.Storage.IsUnlisted = name => !listed.Contains(name);
        scene.Save(3);
        scene.EndKvctl();
        var second = scene.Second;
        scene.Save(1);
        scene.Check(second);
    }

    [Scenario]
    public void History_is_held_up_to_the_limit_and_its_loss_is_told()
    {
        using var scene = new BackupScene(1, heldBytesMax: 100_000);
        scene.Save(4);
        scene.EndKvctl();
        for (var i = 0; i < 9; i++) Put(scene, "big", new string('x', 10_000));
        scene.Pass(1);
        Assert.InRange(Holds(scene).Max(hold => hold.HeldBytes), 50_000, 100_000);
        for (var i = 0; i < 3; i++) Put(scene, "big", new string('x', 10_000));
        scene.Pass(1);
        Assert.Single(Holds(scene), hold => hold.IsLost);
        var inGap = scene.Second;

        scene.Save(4);
        Assert.Matches(@"a new log begins after a gap: hold history of range \d+: history", scene.Told.Single());
        Assert.All(Holds(scene), hold => Assert.True(!hold.IsLost && (long)hold.SavedSecond > inGap));
        Assert.Throws<KvBackupException>(() => scene.Source(inGap));
        scene.Check(scene.Covered[0].Until);
        scene.Check(scene.Covered[1].From);
    }

    [Scenario(IsLong = true)]
    public void More_than_a_segment_takes_is_saved_in_several()
    {
        using var scene = new BackupScene(1);
        scene.Save(3);
        for (var i = 0; i < 20; i++)
        {
            Put(scene, "big", new string('x', 500_000));
            scene.Pass(0.5);
        }
        var second = scene.Second + 1;
        scene.Save(1);
        Assert.True(scene.Covered.Single().Until < second);
        scene.Check(scene.Covered.Single().Until);
        scene.Save(1);
        Assert.Contains(scene.Check(second), entry => entry is { KeyText: "big", Version: 20 });
    }

    [Scenario]
    public void A_range_that_does_not_answer_holds_no_other_back()
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        var until = scene.Covered.Single().Until;
        scene.Cluster.Unreachable = 1;
        Put(scene, "zebra", "1");
        scene.Save(3);
        Assert.Equal(until, scene.Covered.Single().Until);
        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, null));
        Assert.Equal("1", Done(target.GetAsync("default", "zebra", default)));
    }

    [Scenario]
    public void One_that_was_stopped_holds_nothing_and_ends()
    {
        using var scene = new BackupScene(1);
        scene.Save(3);
        var name = Done(RetentionHoldName.FindAsync(scene.Storage, default));
        Assert.True(Done(scene.Cluster.ReleaseAsync(name, default)));
        Assert.Throws<KvNotFoundException>(() => scene.Save(1));
        Assert.Empty(Holds(scene));
    }

    [Scenario]
    public void No_promised_moment_is_pruned()
    {
        using var scene = new BackupScene(1);
        scene.Options =
            scene.Options with { FullBackupInterval = TimeSpan.FromSeconds(4), Retention = TimeSpan.FromSeconds(10) };
        scene.Save(14);
        for (var i = 0; i < 10; i++)
        {
            scene.Save(1);
            scene.Prune(new KvPruneOptions(), scene.GetUtcNow());
            Assert.InRange(scene.Covered.Single().From, scene.Second - 16, scene.Second - 10);
            scene.Check(scene.Covered.Single().From);
        }
    }

    [Scenario]
    public void A_log_that_has_long_ended_goes_with_its_last_backup()
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        scene.EndKvctl();
        var old = scene.Covered.Single();
        Done(scene.Cluster.ReleaseAsync(old.Last.Name, default));
        scene.Save(4);
        var later = scene.GetUtcNow().AddDays(2);
        Assert.Empty(scene.Prune(new KvPruneOptions { KeepFor = TimeSpan.FromDays(3) }, later));
        Assert.Equal([old.Base.Folder.Name, old.Log.Name], scene.Prune(new KvPruneOptions(), later));
        scene.Check(scene.Covered.Single().From);
    }

    [Scenario]
    public void Leases_and_users_are_as_at_the_moment()
    {
        using var scene = new BackupScene(1);
        scene.Cluster.Users = [1];
        scene.Save(3);
        var first = scene.Second;
        var lease = Done(scene.Cluster.GrantAsync(TimeSpan.FromSeconds(10), "default", "leased", default));
        Put(scene, "leased", "1", lease);
        scene.Cluster.Users = [2];
        scene.Save(13);
        Assert.Equal([1], Done(scene.Source(first).ReadUsersAsync(default)));
        Assert.Equal([2], Done(scene.Source(first + 5).ReadUsersAsync(default)));
        Assert.DoesNotContain(scene.Check(first + 12), entry => entry.KeyText == "leased");

        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, first + 5));
        var restored = target.Entries("default").Single(entry => entry.KeyText == "leased").Lease;
        Assert.InRange(Done(target.FindLeaseAsync(restored, default))!.TtlMs, 4900, 6100);
    }

    [Scenario]
    public void A_lease_that_ends_during_the_restore_does_not_fail_it()
    {
        using var scene = new BackupScene(1);
        var lease = Done(scene.Cluster.GrantAsync(TimeSpan.FromSeconds(3.5), "default", "b", default));
        for (var i = 0; i < 700; i++) Put(scene, $"b{i}", "", lease);
        scene.Save(1);
        Assert.True(scene.Source(null).Full.Keys >= 700);
        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, null));
        Assert.Equal(0, Done(target.CountAsync("default", "b", default)));
    }

    [Scenario]
    public void A_restore_of_all_goes_on_with_what_was_saved_when_it_began()
    {
        using var scene = new BackupScene(1);
        scene.Save(3);
        var before = scene.Source(null);
        Put(scene, "later", "1");
        scene.Save(1);
        using var target = scene.NewCluster();
        Done(new RestoreMarker(target, RestoreTarget.WholeCluster, scene.Notices).BeginAsync(before, default));
        Assert.NotEqual(0, Done(scene.RestoreAsync(target, null)).Keys);
        Assert.Null(Done(target.GetAsync("default", "later", default)));
    }

    [Scenario]
    public void A_version_above_the_limit_of_a_put_is_restored_as_that_limit()
    {
        using var scene = new BackupScene(1);
        Done(scene.Cluster.PutAsync("default", "old", "1", new KvWriteOptions { Version = long.MaxValue }, default));
        Put(scene, "old", "2");
        scene.Save(3);
        using var target = scene.NewCluster();
        Done(scene.RestoreAsync(target, null));
        Assert.Equal((ulong)long.MaxValue, target.Entries("default").Single(entry => entry.KeyText == "old").Version);
    }

    private static void Put(BackupScene scene, string key, string value, KvLeaseId lease = default) =>
        Done(scene.Cluster.PutAsync("default", key, value, new KvWriteOptions { Lease = lease }, default));

    private static IEnumerable<RetentionHoldStatus> Holds(BackupScene scene) =>
        scene.World.Nodes[0].Node.Status().Replicas.SelectMany(replica => replica.Holds);
}
