using KvStore.Backup;
using KvStore.Backup.Standby;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

public sealed class StandbyFollowerTests
{
    [Scenario(IsLong = true)]
    public void A_follower_that_is_killed_after_any_step_is_continued_by_the_next()
    {
        using var scene = new StandbyScene();
        (scene.Source.UserKey, scene.Source.Cluster.Users) = (new byte[32], [1]);
        scene.Source.Save(5);
        for (var steps = 1; steps < 40; steps++)
        {
            scene.Follower = scene.NewFollower();
            scene.Kills(steps, () => scene.Follow(steps % 2));
            if (scene.Role is { AppliedUntil: not null } role && StandbyPosition.Of(role) is { } position
                && position.Begun == position.Applied)
                scene.Check(position.Applied);
        }
        scene.Source.Cluster.Users = ((SteppedCluster)scene.Primary.Cluster).Users = [2];
        scene.Follower = scene.NewFollower();
        scene.Follow(3);

        Assert.InRange(scene.Source.Second - scene.Role.AppliedUntil!.Value.ToUnixTimeSeconds(), 0, 2);
        Assert.Equal([2], scene.Cluster.Users);
        Assert.Equal(0, scene.Verify().Differences);
    }

    /// <summary>A keyspace that the backup has found late has such writes.</summary>
    [Scenario]
    public void A_kept_keyspace_gets_the_writes_of_unseen_segments_that_precede_the_position()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        scene.Source.Writes.IsStopped = true;
        Done(scene.Source.Cluster.PutAsync("default", "a/late", "", null, default));
        scene.Source.Save(2);
        var claim = Done(RoleClaim.TakeAsync(scene.Standby, role => role, scene.Source, default));
        var position = claim.Position!;
        SegmentRun run = new(position.Log, position.Segment, scene.Source.Covered[0].Last.Number);

        Done(new BaseLoader(claim, new(claim, scene.Source), scene.Backup, scene.Source.Notices).LoadAsync(position with
        {
            Stage = StandbyStage.Clearing,
            Kept = new(["default"], Applied: scene.Source.Second, [run]) { Seen = position.Read },
        }, default));

        Assert.NotNull(scene.Find("a/late"));
    }

    [Scenario]
    public void A_standby_refuses_writes_leases_and_locks()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);

        Assert.Equal(0, StandbyScene.CountOpenRanges(scene.World));
        Assert.Equal(NodeErrorReason.Standby,
            scene.ReasonOf(new() { GrantLease = new() { TimeToLiveUs = 5_000_000 } }));
        Assert.Equal(NodeErrorReason.Standby, scene.ReasonOf(new() { AcquireLock = new AcquireLock { Lock = "a" } }));
    }

    [Scenario]
    public void Keys_and_leases_expire_only_after_the_promotion()
    {
        using var scene = new StandbyScene();
        var (source, ttl) = (scene.Source.Cluster, TimeSpan.FromSeconds(20));
        var lease = Done(source.GrantAsync(ttl, "default", "a/leased", default));
        Done(source.PutAsync("default", "a/leased", "", new() { Lease = lease }, default));
        scene.Follow(5);
        Done(source.PutAsync("default", "a/later", "", new() { Lease = lease }, default));
        Done(source.PutAsync("default", "a/ttl", "", new() { TimeToLive = ttl }, default));
        scene.Follow(3);
        scene.World.RunFor(2 * ttl);
        scene.World.Nodes[0].Crash();
        scene.World.Nodes[0].Start();
        Assert.NotNull(scene.Find("a/ttl"));
        Assert.Equal(scene.Find("a/leased")?.Lease, scene.Find("a/later")!.Value.Lease);

        scene.Promote(scene.Backup);
        scene.World.RunFor(ttl / 2);
        Assert.Null(scene.Find("a/ttl"));
        Assert.NotNull(scene.Find("a/leased"));
        scene.World.RunFor(ttl);
        Assert.Null(scene.Find("a/leased"));
    }

    [Scenario]
    public void A_replaced_follower_and_a_delayed_call_write_nothing()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        var (first, fence) = (scene.Follower, scene.Role.Fence);
        scene.Follower = scene.NewFollower();
        scene.Follow(3);
        KvEntry[] late = [new("a/late", "", 0, 0, 1, default)];
        Done(scene.Standby.Calls.ReplicateAsync("default", scene.Role.Fence, 100, [late[0] with { Version = 0 }]));

        Assert.Throws<KvPreconditionFailedException>(
            () => Done(scene.Standby.Calls.ReplicateAsync("default", fence, 1000, late)));
        Assert.Throws<KvPreconditionFailedException>(
            () => Done(scene.Standby.Calls.ReplicateAsync("default", scene.Role.Fence, 99, late)));
        Assert.False(Done(first.StepAsync(default)));
        Assert.Contains("taken over", scene.Source.Told[^1], StringComparison.Ordinal);
        Assert.Null(scene.Find("a/late"));
    }

    [Scenario(true)]
    [Scenario(false)]
    public void After_a_gap_the_next_full_backup_replaces_the_content(bool isPruned)
    {
        using var scene = new StandbyScene();
        scene.Source.Options = scene.Source.Options with
        {
            FullBackupInterval = TimeSpan.FromSeconds(5), Retention = isPruned ? TimeSpan.FromSeconds(1) : null,
        };
        Done(scene.Source.Cluster.PutAsync("default", "a/deleted", "", null, default));
        scene.Follow(5);
        Assert.Equal(scene.Source.Options.Retention ?? TimeSpan.Zero, scene.Role.Retention);
        if (!isPruned)
        {
            scene.Source.EndKvctl();
            Done(scene.Source.Cluster.ReleaseAsync(scene.Source.Covered[0].Last.Name, default));
        }
        Done(scene.Source.Cluster.DeleteAsync("default", "a/deleted", null, default));
        scene.Source.Save(18);
        Assert.Throws<KvBackupException>(() => scene.Promote(scene.Backup));
        Done(scene.Switchover.AbortAsync(null, default));
        scene.Follower = scene.NewFollower();
        for (var steps = 1; steps < 9 && scene.Role.AppliedUntil is not null; steps++)
            scene.Kills(steps, () => scene.Follow(0));
        scene.Follower = scene.NewFollower();
        Assert.Null(scene.Role.AppliedUntil);
        Assert.Throws<KvBackupException>(() => scene.Promote(scene.Backup));
        scene.Follow(2);

        Assert.Contains(scene.Source.Told, warning => warning.Contains("is replaced by", StringComparison.Ordinal));
        Assert.Null(scene.Find("a/deleted"));
        scene.Check(scene.Promote(scene.Backup));
    }

    [Scenario]
    public void Unchanged_users_are_imported_again_after_a_gap()
    {
        using var scene = new StandbyScene();
        scene.Source.Cluster.Users = [1];
        scene.Follow(5);
        scene.Source.EndKvctl();
        Done(scene.Source.Cluster.ReleaseAsync(scene.Source.Covered[0].Last.Name, default));
        scene.Cluster.Users = [];
        scene.Follow(12);

        Assert.Equal([1], scene.Cluster.Users);
    }

    [Scenario]
    public void A_closed_primary_finishes_a_revocation_and_refuses_changes_to_users_and_quotas()
    {
        using var scene = new StandbyScene();
        var (source, world) = (scene.Source.Cluster, scene.Source.World);
        var lease = Done(source.GrantAsync(TimeSpan.FromMinutes(5), "default", "a", default));
        foreach (var letter in "ahou")
            Done(source.PutAsync("default", $"{letter}/leased", "", new() { Lease = lease }, default));
        scene.Follow(5);
        world.Nodes[0].Node.Writes.Propose(world.RangeOf("a").Group,
            new GroupCommand { RevokeLease = new() { Lease = lease.Value } }, world.SoonEnough,
            CallRetry.UntilAnswered, (_, _, _) => { });
        Done(Switchover.CloseAsync(scene.Primary, "", scene.Source, default));
        Done(scene.Switchover.RunAsync(scene.Primary, scene.Backup, StandbyScene.Wait, default));

        Assert.DoesNotContain(scene.Cluster.Entries("default"), entry => !entry.Lease.IsNone);
        Assert.Equal(NodeErrorReason.Standby,
            StandbyScene.ReasonOf(world, GroupId.Meta, new() { ChangeUsers = new() }));
        Assert.Equal(NodeErrorReason.Standby, StandbyScene.ReasonOf(world, GroupId.Meta,
            new() { ChangeClusterMap = new() { SetKeyspaceQuota = new() { KeyspaceId = 1, Bytes = 1 } } }));
    }

    [Scenario]
    public void A_delayed_standby_stays_behind_and_is_promoted_to_a_chosen_time()
    {
        using var scene = new StandbyScene();
        scene.Follower = scene.NewFollower(new() { Delay = TimeSpan.FromSeconds(8) });
        scene.Follow(5);
        scene.Follow(12);
        var applied = scene.Role.AppliedUntil!.Value;
        Assert.Equal(scene.Source.Second - 8, applied.ToUnixTimeSeconds());
        scene.Check(applied.ToUnixTimeSeconds());

        Assert.Throws<KvBackupException>(() => scene.Promote(scene.Backup));
        Assert.Throws<KvBackupException>(() => Done(scene.NewFollower().StepAsync(default)));
        Assert.Throws<KvBackupException>(
            () => Done(scene.Switchover.RunAsync(scene.Primary, scene.Backup, StandbyScene.Wait, default)));
        var point = scene.Promote(scene.Backup, new() { RecoveryPoint = applied.AddSeconds(3) });
        Assert.Equal(applied.ToUnixTimeSeconds() + 3, point);
        scene.Check(point);
    }

    [Scenario(IsLong = true)]
    public void A_cluster_with_keys_does_not_become_a_standby()
    {
        using var scene = new StandbyScene();
        Done(scene.Cluster.PutAsync("default", "own", "", null, default));

        Assert.Throws<KvBackupException>(() => scene.Follow(5));
        Assert.Equal(4, StandbyScene.CountOpenRanges(scene.World));
    }

    [Scenario]
    public void Verify_finds_a_missing_user_index_and_keyspace()
    {
        using var scene = new StandbyScene();
        scene.Source.Cluster.Users = [1];
        scene.Follow(5);
        var primary = (SteppedCluster)scene.Primary.Cluster;
        scene.Cluster.Users = [];
        primary.Users = [1];
        KvIndexDefinition index = new("a/", "name", new KvIndexField("/name"));
        primary.EditMap = map => map with
        {
            Keyspaces =
            [
                .. map.Keyspaces.Select(each => each.Name == "default" ? each with { Indexes = [index] } : each),
                new(9, "new", KvSharding.Anywhere),
            ],
            Ranges = [.. map.Ranges, new(99, 1, 1, "new", KvRange.All)],
        };

        Assert.Equal(
            ["index 'name' on 'a/' of 'default' is missing", "keyspace 'new' is missing", "user '1' is missing"],
            scene.Verify().Examples.Select(difference => $"{difference.Definition} {difference.Description}"));
    }

    [Scenario]
    public void Verify_finds_a_missing_an_extra_and_a_changed_key()
    {
        using var scene = new StandbyScene();
        foreach (var key in (string[])["a/changed", "u/missing"])
            Done(scene.Source.Cluster.PutAsync("default", key, "1", null, default));
        scene.Follow(5);
        KvEntry[] wrong =
        [
            new("a/changed", "2", 0, 0, 1, default), new("h/extra", "", 0, 0, 1, default),
            new("u/missing", "", 0, 0, 0, default),
        ];
        var claim = Done(RoleClaim.TakeAsync(scene.Standby, role => role, scene.Source, default));
        Done(scene.Standby.Calls.ReplicateAsync("default", claim.Role.Fence, 1, wrong));
        scene.Follower = scene.NewFollower();

        Assert.Equal(["a/changed has another value", "h/extra is extra", "u/missing is missing"],
            scene.Verify().Examples.Select(difference => $"{difference.Key} {difference.Description}"));
    }
}
