using KvStore.Backup;
using KvStore.Backup.Standby;
using KvStore.Client.Standby;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;
using static KvStore.Cli.Tests.SimulatedBackups.StandbyScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

public sealed class StandbyPromotionTests
{
    [Scenario]
    public void A_promotion_that_is_killed_after_any_step_can_be_repeated()
    {
        using var scene = new StandbyScene();
        scene.Source.Cluster.EditMap = map => map with { Role = new() { PredecessorIds = ["earlier"] } };
        scene.Follow(5);
        scene.Source.Save(3);
        var steps = 1;
        while (scene.Kills(steps, () => scene.Promote(scene.Backup))) steps++;

        var point = scene.Promote(backup: null);
        Assert.Equal(scene.Source.Covered[^1].Until, point);
        scene.Check(point);
        Assert.Equal(4, CountOpenRanges(scene.World));
        Assert.Equal([scene.Source.Covered[^1].Last.ClusterId, "earlier"], scene.Role.PredecessorIds);
        Assert.All(scene.Cluster.Entries("default"),
            entry => Assert.True(entry.ModRevision > scene.Source.Writes.Revision));
        scene.Follow(0);
        Assert.True(scene.Follower.IsDone);
    }

    [Scenario]
    public void A_second_that_was_begun_is_finished_from_the_location_or_refused()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        Assert.True(scene.Kills(3, () => scene.Follow(3)));

        Assert.Contains("--allow-torn", Assert.Throws<KvBackupException>(() => scene.Promote(backup: null)).Message,
            StringComparison.Ordinal);
        Assert.Equal(KvClusterRoleKind.Standby, scene.Role.Kind);
        scene.Check(scene.Promote(scene.Backup));
    }

    [Scenario(true)]
    [Scenario(false)]
    public void The_backup_of_a_replaced_primary_closes_it_and_stops(bool isRestarted)
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        scene.Source.Writes.IsStopped = true;
        if (isRestarted) scene.Source.EndKvctl();
        scene.Promote(scene.Backup);

        Assert.Contains("has replaced this cluster",
            Assert.Throws<KvBackupException>(() => scene.Source.Save(1)).Message, StringComparison.Ordinal);
        Assert.Equal(0, CountOpenRanges(scene.Source.World));
        Assert.Equal(Done(scene.Cluster.MapAsync(default)).ClusterId,
            Done(scene.Primary.Calls.GetRoleAsync()).SuccessorClusterId);
    }

    /// <summary>A site keeps its id when it is wiped, and its former backup may still be supervised.</summary>
    [Scenario]
    public void An_old_marker_does_not_close_a_site_that_has_taken_over_again()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        scene.Promote(scene.Backup);
        Done(RoleClaim.TakeAsync(scene.Primary, role => role with { PredecessorIds = ["standby", "own"] },
            scene.Source, default));

        Assert.Throws<KvBackupException>(() => scene.Source.Save(1));
        Assert.Equal(4, CountOpenRanges(scene.Source.World));
    }

    [Scenario]
    public void An_old_marker_does_not_close_a_site_that_was_restored_after_the_recovery_point()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        var point = scene.Role.AppliedUntil;
        scene.Source.Save(2);
        Done(scene.Primary.Changes.PrepareRestoreAsync(0, 0, [], new Dictionary<string, ulong>(), default));
        scene.Source.Save(3);
        scene.Promote(scene.Backup, new() { RecoveryPoint = point });

        Assert.Throws<KvBackupException>(() => scene.Source.Save(1));
        Assert.Equal(4, CountOpenRanges(scene.Source.World));
    }

    [Scenario]
    public void A_wiped_site_that_its_former_backup_has_closed_becomes_a_standby()
    {
        using var scene = new StandbyScene();
        Done(Switchover.CloseAsync(scene.Standby, "successor", scene.Source, default));

        scene.Follow(5);

        scene.Check(scene.Promote(scene.Backup));
        Assert.Empty(scene.Role.SuccessorClusterId);
    }

    [Scenario]
    public void A_trial_leaves_the_primary_and_its_backup_alone_and_never_replaces_them()
    {
        using var scene = new StandbyScene();
        var trial = new KvPromotionOptions { IsTrial = true };
        scene.Follow(5);

        Assert.Equal(scene.Promote(scene.Backup, trial), scene.Promote(scene.Backup, trial));
        Assert.Contains("as a trial", Assert.Throws<KvBackupException>(() => scene.Promote(scene.Backup)).Message,
            StringComparison.Ordinal);
        scene.Source.Save(2);

        Assert.True(scene.Role.IsTrial);
        Assert.Equal((4, 4), (CountOpenRanges(scene.Source.World), CountOpenRanges(scene.World)));
    }

    [Scenario(IsLong = true)]
    public void A_switchover_that_is_killed_after_any_step_leaves_at_most_one_cluster_open_and_loses_nothing()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        var aborted = 0;
        for (var steps = 1; scene.Kills(steps, SwitchOver); steps++)
        {
            Assert.Equal(0, Math.Min(CountOpenRanges(scene.Source.World), CountOpenRanges(scene.World)));
            if (steps % 2 == 0 || scene.Role.Kind == KvClusterRoleKind.Primary) continue;
            var refusal = Record.Exception(() => Done(scene.Switchover.AbortAsync(scene.Primary, default)));
            Assert.Equal(StandbyPosition.Of(scene.Role)!.Stage == StandbyStage.Final, refusal is KvBackupException);
            Assert.Equal(refusal is null ? 4 : 0, CountOpenRanges(scene.Source.World));
            aborted += refusal is null ? 1 : 0;
        }

        Assert.NotEqual(0, aborted);
        scene.Check(scene.Source.Second + 1);
        Assert.Equal((0, 4), (CountOpenRanges(scene.Source.World), CountOpenRanges(scene.World)));
        Assert.Throws<KvBackupException>(() => Done(scene.Switchover.AbortAsync(scene.Primary, default)));

        void SwitchOver() => Done(scene.Switchover.RunAsync(scene.Primary, scene.Backup, Wait, default));
    }

    [Scenario]
    public void A_switchover_is_not_finished_after_the_primary_was_reopened()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        var site = (SteppedSite)scene.Standby.Changes;
        site.RefusesRestore = true;
        Assert.Contains("too late", Assert.Throws<KvBackupException>(SwitchOver).Message, StringComparison.Ordinal);
        site.RefusesRestore = false;
        Done(Switchover.ReopenAsync(scene.Primary, Done(scene.Primary.Calls.GetRoleAsync()), scene.Source, default));

        Assert.Throws<KvBackupException>(SwitchOver);
        Assert.Equal(0, CountOpenRanges(scene.World));
        scene.Promote(backup: null);
        Assert.Throws<KvBackupException>(SwitchOver);

        void SwitchOver() => Done(scene.Switchover.RunAsync(scene.Primary, scene.Backup, Wait, default));
    }

    /// <summary>Such a map may lack a keyspace that was created just before the primary was closed.</summary>
    [Scenario]
    public void A_switchover_does_not_trust_a_cluster_map_from_before_the_primary_was_closed()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        var primary = (SteppedCluster)scene.Primary.Cluster;
        primary.EditMap = map => map with { Role = new() };

        Assert.Contains("outdated cluster map", Assert.Throws<KvBackupException>(SwitchOver).Message,
            StringComparison.Ordinal);
        Assert.Equal(0, CountOpenRanges(scene.World));
        primary.EditMap = map => map;
        SwitchOver();
        scene.Check(scene.Source.Second + 1);

        void SwitchOver() => Done(scene.Switchover.RunAsync(scene.Primary, scene.Backup, Wait, default));
    }

    [Scenario]
    public void A_switchover_does_not_close_a_primary_whose_backup_is_not_running()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        scene.Source.Pass(2);
        var switchover = new Switchover(scene.Standby, scene.Source, scene.Source.Notices, _ =>
        {
            scene.Source.Pass(1);
            return Task.CompletedTask;
        });

        var failure = Assert.Throws<KvBackupException>(
            () => Done(switchover.RunAsync(scene.Primary, scene.Backup, TimeSpan.FromSeconds(3), default)));
        Assert.Contains("kvctl standby abort", failure.Message, StringComparison.Ordinal);
        Assert.Equal(4, CountOpenRanges(scene.Source.World));
    }
}
