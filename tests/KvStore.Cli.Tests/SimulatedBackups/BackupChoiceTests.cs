using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Files;
using KvStore.Backup.Restores;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>The newest backup of a location is not the one that the user wants.</summary>
public sealed class BackupChoiceTests
{
    [Scenario("foreign", "backups of other clusters")]
    [Scenario("partial", "is a partial backup")]
    [Scenario("selection", "is a partial backup")]
    [Scenario("corrupt data", "is corrupt")]
    [Scenario("corrupt manifest", "is corrupt")]
    [Scenario("lost manifest", "is missing")]
    public void A_restore_refuses_to_choose_and_lists_the_candidates(string fault, string reason)
    {
        using var scene = new BackupScene(1);
        scene.Pass(1);
        var good = Done(scene.CreateAsync(scene.Cluster)).Folder.Name;
        scene.Pass(1);
        AddFaultyBackup(scene, fault);

        var refusal = Assert.Throws<KvBackupException>(() => scene.Source(at: null));

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
        Assert.Contains($"{good} (cluster ", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(good, Select(scene, good).Folder.Name);
    }

    [Scenario("foreign")]
    [Scenario("partial")]
    public void A_doubtful_backup_is_restored_if_it_is_named(string fault)
    {
        using var scene = new BackupScene(1);
        Done(scene.CreateAsync(scene.Cluster));
        scene.Pass(1);
        var name = AddFaultyBackup(scene, fault);

        Assert.Equal(name, Select(scene, name).Folder.Name);
        Assert.Equal(KvBackupError.NotFound, Assert.Throws<KvBackupException>(() => Select(scene, "typo")).Error);
    }

    [Scenario]
    public void A_standby_and_a_change_feed_do_not_choose_between_clusters()
    {
        using var scene = new StandbyScene();
        scene.Source.Save(4);
        scene.Source.Pass(1);
        AddFaultyBackup(scene.Source, "foreign");

        new FeedCopy(scene.Source).AssertFails(KvBackupError.Failed, "backups of other clusters");
        var refusal = Assert.Throws<KvBackupException>(() => scene.Follow(0));
        Assert.Contains("backups of other clusters", refusal.Message, StringComparison.Ordinal);
    }

    private static RestoreSource Select(BackupScene scene, string name) => Done(RestoreSourceSelector.SelectAsync(
        scene.Storage, RestoreTarget.WholeCluster with { Backup = name }, at: null, userKey: null, scene.GetUtcNow(),
        scene.Notices, default));

    /// <returns>The name of the backup.</returns>
    private static string AddFaultyBackup(BackupScene scene, string fault)
    {
        if (fault == "foreign")
        {
            using var other = scene.NewCluster();
            Done(other.PutAsync("default", "key", "1", null, default));
            return Done(scene.CreateAsync(other)).Folder.Name;
        }

        if (fault is "selection" or "partial")
            scene.Options = scene.Options with { FullBackup = new() { Keyspaces = ["default"] } };
        var backup = Done(scene.CreateAsync(scene.Cluster));

        var (name, files) = (backup.Folder.Name, scene.Storage.Files);
        if (fault == "partial") MarkAsPartial(scene, backup);
        if (fault == "corrupt data") files[$"{name}/000001.jsonl.zst"][^1] ^= 1;
        if (fault == "corrupt manifest") files[$"{name}/manifest.json"] = [];
        if (fault == "lost manifest") files.Remove($"{name}/manifest.json");
        return name;
    }

    private static void MarkAsPartial(BackupScene scene, StoredBackup backup) =>
        scene.Storage.Files[$"{backup.Folder.Name}/manifest.json"] = ManifestEnvelope.Seal(
            backup.Manifest with { MissingKeyspaces = ["etcd"] }, BackupJson.Default.BackupManifest, key: null);
}
