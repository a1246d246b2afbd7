using KvStore.Backup.Catalog;
using KvStore.Metamorphic.Stack;
using KvStore.Tests;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Runs kvctl's backup code on virtual clusters. After any fault, the restored data must match the acknowledged writes.
/// </summary>
public sealed class BackupFaultTests
{
    private static readonly InvalidOperationException Killed = new("kvctl was killed");
    private static readonly int Stride = TestSize.Of(3, 1);

    [Scenario(IsLong = true)]
    public void Twenty_moments_come_back_though_nodes_and_kvctl_die_and_replicas_move()
    {
        for (var seed = 1; seed <= TestSize.Of(1, 20); seed++) Disturbed((ulong)seed, BackupBug.None);
    }

    [Scenario(IsLong = true)]
    public void A_backup_is_killed_after_each_of_its_steps() => FailAtEachStep(Killed, BackupBug.None, Stride);

    [Scenario(IsLong = true)]
    public void A_backup_goes_on_when_any_step_fails_after_it_took_effect() =>
        FailAtEachStep(new IOException("the connection is lost"), BackupBug.None, TestSize.Of(5, 1));

    [Scenario]
    public void A_restore_is_killed_after_each_of_its_steps()
    {
        using var scene = new BackupScene(1);
        scene.Save(6);
        var at = scene.Covered.Single().Until;
        var before = scene.Life.Steps;
        var whole = scene.Check(at).ConvertAll(entry => (entry.KeyText, entry.Version));
        // Kill kvctl after each step of the restore in turn: raising the counters, writing the restore marker, taking
        // the lock, closing the cluster, loading the keys and opening the cluster. The loop omits the step that
        // completes the restore, and the lock's release.
        var last = scene.Life.Steps - before;
        Assert.InRange(last, 5, 2 * whole.Count + 5);
        for (var step = 1; step < last - 1; step++)
        {
            using var target = scene.NewCluster();
            scene.Life.FailAfter(step, Killed);
            Assert.Same(Killed, Record.Exception(() => Done(scene.RestoreAsync(target, at))));
            scene.Life.Revive();
            Done(scene.RestoreAsync(target, at));
            Assert.Equal(whole, scene.Check(at, target).ConvertAll(entry => (entry.KeyText, entry.Version)));
        }
    }

    [Scenario(BackupBug.ManifestBeforeFiles, "is missing", IsLong = true)]
    [Scenario(BackupBug.HoldAheadOfFiles, "after a gap", IsLong = true)]
    [Scenario(BackupBug.RevisionsGoBack, "revisions went back")]
    [Scenario(BackupBug.GapAfterLeaderChange, "instead of one of", IsLong = true)]
    public void A_planted_bug_is_found(BackupBug bug, string finding)
    {
        Action run =
            bug == BackupBug.GapAfterLeaderChange ? () => Disturbed(1, bug) : () => FailAtEachStep(Killed, bug, 1);
        Assert.Contains(finding, Record.Exception(run)?.Message, StringComparison.Ordinal);
    }

    private static void Disturbed(ulong seed, BackupBug bug)
    {
        using var scene = new BackupScene(seed, nodes: 4, bug);
        scene.Options = scene.Options with { FullBackupInterval = TimeSpan.FromSeconds(12) };
        scene.Save(3);
        var (start, end) = (scene.Second, scene.Second + 40);
        scene.Disturb(end);
        while (scene.Second < end)
        {
            scene.Life.FailAfter(1 + scene.Random.Next(80), Killed);
            scene.Save(10);
            scene.EndKvctl();
            scene.Pass(scene.Random.Next(5));
        }
        scene.Save(6);
        var covered = Assert.Single(scene.Covered);
        Assert.True(covered.From <= start && covered.Until >= end, "all is covered");
        Assert.NotEqual(0, scene.Moves);
        for (var i = 0; i < 20; i++) scene.Check(scene.Random.Between(start, end));
        scene.Check(covered.From);
        scene.Check(covered.Until);
    }

    /// <summary>
    /// Makes a continuous backup fail after each of its steps in turn. The steps cover the start of a log, its
    /// segments, three full backups, and the pruning of the first backup.
    /// </summary>
    private static void FailAtEachStep(Exception failure, BackupBug bug, int stride)
    {
        using var scene = new BackupScene(1, bug: bug);
        scene.Options =
            scene.Options with { FullBackupInterval = TimeSpan.FromSeconds(3), Retention = TimeSpan.FromSeconds(0.1) };
        for (var step = 1; ; step += stride)
        {
            scene.EndKvctl();
            scene.Storage.Files.Clear();
            scene.Life.FailAfter(step, failure);
            scene.Save(8);
            if (!scene.Life.HasFailed) break;
            if (failure == Killed) scene.EndKvctl();
            else scene.Life.Revive();
            foreach (var left in scene.Covered) scene.Source(left.Until);
            scene.Save(4);
            var gap = scene.Told.Find(line => line.Contains("gap", StringComparison.Ordinal));
            Assert.True(gap is null, $"step {step}: {gap}");
            Done(BackupVerifier.RunAsync(scene.Storage, null, default));
            var covered = Assert.Single(scene.Covered);
            scene.Check(scene.Random.Between(covered.From, covered.Until + 1));
        }
        Assert.DoesNotContain(scene.Storage.Files.Keys, name => Path.GetFileName(name) == "0000000001.json");
    }
}
