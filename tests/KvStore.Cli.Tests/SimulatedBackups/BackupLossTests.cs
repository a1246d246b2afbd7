using KvStore.Backup;
using KvStore.Backup.Continuous;
using KvStore.Backup.Files;
using KvStore.Backup.Full;
using KvStore.Node.Backups;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>Backups whose files disappear or are corrupt, and locations that several clusters write to.</summary>
public sealed class BackupLossTests
{
    [Scenario("", 1)]
    [Scenario("manifest.json", 1)]
    [Scenario("/000001.jsonl.zst", 62)]
    [Scenario("0000000003.jsonl.zst", 62)]
    public void A_continuous_backup_notices_lost_files_and_starts_over(string lost, int noticedWithinSeconds)
    {
        using var scene = new BackupScene(1);
        Done(scene.Cluster.PutAsync("default", "a", "1", null, default));
        scene.Save(5);
        var names = scene.Storage.Files.Keys.Where(name => name.EndsWith(lost, StringComparison.Ordinal)).ToList();
        foreach (var name in names) scene.Storage.Files.Remove(name);
        scene.Pass(noticedWithinSeconds - 1);
        scene.Save(1);
        Assert.Contains("the newest writes cannot be restored", Assert.Single(scene.Told), StringComparison.Ordinal);
        Assert.All(Holds(scene), hold => Assert.Equal(0UL, hold.SavedSecond));

        scene.Save(4);
        Assert.All(Holds(scene), hold => Assert.InRange((long)hold.SavedSecond, scene.Second - 3, scene.Second));
        scene.Check(scene.Covered[^1].Until);
    }

    [Scenario(false)]
    [Scenario(true)]
    public void A_drop_that_a_lagging_node_has_missed_does_not_end_the_log(bool isRestarted)
    {
        using var scene = new BackupScene(1);
        scene.Cluster.Call(client => client.Keyspaces.CreateAsync("brief"));
        scene.Save(5);
        scene.Cluster.OutdatedMap = Done(scene.Cluster.MapAsync(default));
        scene.Cluster.Call(client => client.Keyspaces.DropAsync("brief"));
        if (isRestarted) scene.EndKvctl();
        scene.Save(5);

        Assert.Empty(scene.Told);
        scene.Check(scene.Covered.Single().Until);
    }

    [Scenario]
    public void A_recovery_point_has_the_keyspace_that_a_lagging_node_has_missed()
    {
        using var scene = new BackupScene(1);
        scene.Save(5);
        scene.Cluster.OutdatedMap = Done(scene.Cluster.MapAsync(default));
        scene.Cluster.Call(client => client.Keyspaces.CreateAsync("young"));
        scene.Cluster.Call(async client => await client.Keyspace("young").PutAsync("a", "1"));
        var written = scene.Second;
        scene.Save(5);

        var until = scene.Covered.Single().Until;
        Assert.InRange(until, written + 2, scene.Second);
        Assert.Contains("young", scene.Source(until).KeyspaceNames);
        using var target = scene.NewCluster();
        target.Call(client => client.Keyspaces.CreateAsync("young"));
        Done(scene.RestoreAsync(target, until));
        Assert.Equal("a", Assert.Single(target.Entries("young")).KeyText);
        Assert.Empty(scene.Told);
    }

    [Scenario]
    public void A_log_begins_although_a_lagging_node_has_missed_a_drop()
    {
        using var scene = new BackupScene(1);
        scene.Cluster.Call(client => client.Keyspaces.CreateAsync("brief"));
        scene.Cluster.OutdatedMap = Done(scene.Cluster.MapAsync(default));
        scene.Cluster.Call(client => client.Keyspaces.DropAsync("brief"));
        scene.Save(5);

        scene.Check(scene.Covered.Single().Until);
    }

    [Scenario]
    public void A_backup_learns_of_a_drop_although_only_a_lagging_node_answers_its_survey()
    {
        using var scene = new BackupScene(1);
        scene.Cluster.Call(client => client.Keyspaces.CreateAsync("brief"));
        var old = scene.Cluster.OutdatedMap = Done(scene.Cluster.MapAsync(default));
        scene.Cluster.IsSurveyUnanswered = true;
        scene.Cluster.Call(client => client.Keyspaces.DropAsync("brief"));
        var drops = new Backup.Clusters.KeyspaceDrops(scene.Cluster, old);

        Assert.False(Done(drops.TryAsync("brief", () => throw new Client.KvNotFoundException("dropped"), default)));
    }

    [Scenario]
    public void Renaming_the_full_backup_of_a_running_log_loses_nothing()
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        RenameBase(scene);
        scene.Save(2);
        Assert.Empty(scene.Told);
        Assert.Equal("pinned", scene.Covered.Single().Base.Folder.Name);
    }

    [Scenario]
    public void A_renamed_full_backup_keeps_the_log_only_for_the_retention_period()
    {
        using var scene = new BackupScene(1);
        scene.Options =
            scene.Options with { FullBackupInterval = TimeSpan.FromSeconds(6), Retention = TimeSpan.FromSeconds(10) };
        scene.Save(4);
        var first = scene.Covered.Single().From;
        RenameBase(scene);
        scene.Save(6);
        Assert.Equal(first, scene.Covered.Single().From);
        scene.Save(16);
        Assert.InRange(scene.Covered.Single().From, first + 1, scene.Second - 10);
        Assert.Contains("pinned/manifest.json", scene.Storage.Files.Keys);
    }

    [Scenario]
    public void Pruning_spares_a_running_backup_that_has_not_saved_its_progress()
    {
        using var scene = new BackupScene(1);
        var slow = BackupFolder.NameAt(scene.GetUtcNow().AddHours(-2));
        Done(scene.Storage.CreateAsync($"{slow}/000001.jsonl.zst", new byte[1], default));
        Done(scene.CreateAsync(scene.Cluster));
        Assert.Empty(scene.Prune(new KvPruneOptions(), scene.GetUtcNow()));
        Assert.Equal([slow], scene.Prune(new KvPruneOptions(), scene.GetUtcNow().AddHours(2)));
    }

    [Scenario("manifest.json", "skipping backup")]
    [Scenario("0000000004.json", "a new log begins after a gap")]
    public void A_continuous_backup_starts_despite_a_corrupt_manifest(string file, string warning)
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        scene.EndKvctl();
        scene.Storage.Files[scene.Storage.Files.Keys.Single(name => Path.GetFileName(name) == file)] = [];
        scene.Save(4);
        Assert.Contains(warning, Assert.Single(scene.Told), StringComparison.Ordinal);
        scene.Check(scene.Covered[^1].Until);
    }

    [Scenario]
    public void A_recovery_point_survives_pruning_and_the_corruption_of_the_newest_full_backup()
    {
        using var scene = new BackupScene(1);
        scene.Options = scene.Options with { FullBackupInterval = TimeSpan.FromSeconds(4) };
        scene.Save(8);
        var newest = scene.Storage.Files.Keys.Last(name => Path.GetFileName(name) == "000001.jsonl.zst");
        scene.Storage.Files[newest][^1] ^= 1;
        Assert.Empty(scene.Prune(new KvPruneOptions(), scene.GetUtcNow()));
        scene.Check(scene.Covered.Single().Until);
    }

    [Scenario(false)]
    [Scenario(true)]
    public void A_rebuilt_empty_cluster_cannot_use_the_old_location(bool hasSameId)
    {
        using var scene = new BackupScene(1);
        scene.Save(4);
        scene.EndKvctl();
        var files = scene.Storage.Files.Keys.ToList();
        using var rebuilt = hasSameId ? new(new(1, 1, options => options), scene.Life) : scene.NewCluster();
        var run = new ContinuousBackup(rebuilt, scene.Storage, null, scene.Options, scene, scene.Notices);
        foreach (var attempt in (Task[])[run.StepAsync(default), scene.CreateAsync(rebuilt)])
            Assert.Contains(hasSameId ? "another cluster with the same id" : "another cluster (",
                Assert.Throws<KvBackupException>(() => Done(attempt)).Message, StringComparison.Ordinal);
        Done(run.DisposeAsync().AsTask());
        Assert.Equal(files, scene.Storage.Files.Keys);
    }

    [Scenario]
    public void Backups_of_another_cluster_replace_none()
    {
        using var scene = new BackupScene(1);
        Done(scene.CreateAsync(scene.Cluster));
        scene.Pass(1);
        using var other = scene.NewCluster();
        Done(other.PutAsync("default", "key", "1", null, default));
        Done(scene.CreateAsync(other));
        Assert.Contains("belongs to another cluster", Assert.Single(scene.Told), StringComparison.Ordinal);
        Assert.Empty(scene.Prune(new KvPruneOptions(), scene.GetUtcNow()));
    }

    [Scenario]
    public void Restoring_a_partial_backup_into_a_cluster_warns()
    {
        using var scene = new BackupScene(1);
        scene.Options = scene.Options with { FullBackup = new() { Keyspaces = ["default"] } };
        scene.Save(3);
        scene.Check(scene.Covered.Single().Until);
        Assert.Contains("the backup is partial", Assert.Single(scene.Told), StringComparison.Ordinal);
    }

    [Scenario]
    public void A_backup_that_finished_before_its_lock_was_taken_is_not_resumed()
    {
        using var scene = new BackupScene(1);
        var finished = Done(scene.CreateAsync(scene.Cluster));
        scene.Pass(1);
        var stale = finished with { Manifest = finished.Manifest with { Finished = null } };
        var pending = Done(PendingBackup.OpenAsync(scene.Storage, [stale], stale.Manifest.ClusterId,
            scene.Cluster.Ranges, null, null, scene, scene.Notices, default));
        Assert.NotEqual(finished.Folder.Name, pending.Folder.Name);
        Done(pending.DisposeAsync().AsTask());
    }

    private static void RenameBase(BackupScene scene)
    {
        var folder = scene.Covered.Single().Base.Folder.Name;
        foreach (var (name, content) in scene.Storage.Files.Where(file => file.Key.StartsWith(folder + "/",
            StringComparison.Ordinal)).ToList())
        {
            scene.Storage.Files.Remove(name);
            Done(scene.Storage.CreateAsync("pinned" + name[folder.Length..], content, default));
        }
    }

    private static List<RetentionHoldStatus> Holds(BackupScene scene)
    {
        var holds = scene.World.Nodes[0].Node.Status().Replicas.SelectMany(replica => replica.Holds).ToList();
        Assert.Equal(scene.Cluster.Ranges.Count, holds.Count);
        return holds;
    }
}
