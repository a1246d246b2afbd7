using KvStore.Backup;
using KvStore.Backup.Restores;
using KvStore.Client;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>A client deletes the keys that a killed restore has written, and the restore is then resumed.</summary>
public sealed class ResumedRestoreTests : IDisposable
{
    private static readonly IOException Killed = new("killed");

    private readonly BackupScene _scene = new(1);

    public void Dispose() => _scene.Dispose();

    [Scenario(false)]
    [Scenario(true)]
    public void No_deleted_key_or_completed_job_returns_to_a_prefix(bool isFromLog)
    {
        if (isFromLog) _scene.Save(3);
        var saved = Write();
        if (isFromLog) _scene.Save(4);
        else Done(_scene.CreateAsync(_scene.Cluster));

        using var target = _scene.NewCluster();
        var interruptions = 0;
        for (var step = 1; ; step++)
        {
            var prefix = $"{step}/";
            var selection = new RestoreTarget("default", "app/", "default", prefix);
            _scene.Life.FailAfter(step, Killed);
            Record.Exception(() => Restore(target, selection));
            _scene.Life.Revive();
            if (step > 1 && Done(target.CountAsync("system", "restore/", default)) == 0) break;

            var deleted = KeysOf(target, prefix);
            target.Call(async client => await client.DeleteAsync(KvRange.Prefix(prefix)));
            if (deleted.Count > 0 && deleted.Count < saved.Count) interruptions++;

            Assert.Equal(saved.Count, Restore(target, selection).Keys);
            Assert.Equal(saved.Except(deleted), KeysOf(target, prefix));
            Assert.DoesNotContain(target.Entries("default"), entry => RestoreProgress.IsRecord(entry.Key));
        }

        Assert.NotEqual(0, interruptions);
    }

    [Scenario]
    public void No_deleted_key_returns_to_a_whole_cluster()
    {
        var saved = Write();
        Done(_scene.CreateAsync(_scene.Cluster));

        var refusals = 0;
        for (var step = 1; ; step++)
        {
            using var target = _scene.NewCluster();
            _scene.Life.FailAfter(step, Killed);
            Record.Exception(() => Restore(target, RestoreTarget.WholeCluster));
            _scene.Life.Revive();
            if (step > 1 && target.Entries("system").Count == 0) break;

            var restored = KeysOf(target, "app/");
            var refusal = Record.Exception(() => target.Call(async client => await client.DeleteAsync("app/key/1")));
            var deleted = restored.Except(KeysOf(target, "app/")).ToList();
            if (refusal is not null) refusals++;

            Restore(target, RestoreTarget.WholeCluster);
            Assert.Equal(saved.Except(deleted), KeysOf(target, "app/"));
            target.Call(async client => await client.PutAsync("open", ""));
        }

        Assert.NotEqual(0, refusals);
    }

    [Scenario]
    public void No_deleted_key_of_a_finished_batch_returns_to_a_whole_cluster_of_version_9()
    {
        var saved = Write();
        _scene.Cluster.Call(async client => await client.PutAsync("zone", ""));
        Done(_scene.CreateAsync(_scene.Cluster));
        using var target = _scene.NewCluster();
        target.ClusterVersion = 9;
        target.BeforeLoading = () =>
        {
            if (KeysOf(target, "app/").Count == saved.Count) throw Killed;
        };
        Assert.Throws<IOException>(() => Restore(target, RestoreTarget.WholeCluster));
        target.BeforeLoading = null;
        target.Call(async client => await client.DeleteAsync(KvRange.Prefix("app/")));

        Restore(target, RestoreTarget.WholeCluster);

        Assert.Empty(KeysOf(target, "app/"));
        Assert.Contains(target.Entries("default"), entry => entry.KeyText == "zone");
        Assert.Empty(target.Entries("system"));
    }

    [Scenario]
    public void A_restore_that_starts_over_ignores_the_progress_of_the_abandoned_one()
    {
        var saved = Write();
        Done(_scene.CreateAsync(_scene.Cluster));
        using var target = _scene.NewCluster();
        var selection = new RestoreTarget("default", "app/", "default", "app/");
        target.AfterCreating = () => throw Killed;
        Assert.Throws<IOException>(() => Restore(target, selection));
        target.AfterCreating = null;
        Done(target.DeletePrefixAsync("default", "app/", fence: null, default));
        Done(target.DeletePrefixAsync("system", "restore/", fence: null, default));

        Restore(target, selection);

        Assert.Equal(saved, KeysOf(target, "app/"));
        Assert.Equal(saved.Count, target.Entries("default").Count);
    }

    /// <summary>Returns the keys without the prefix.</summary>
    private static List<string> KeysOf(SteppedCluster cluster, string prefix) =>
        [.. cluster.ScanAsync("default", prefix, default).ToBlockingEnumerable()
            .Select(entry => entry.KeyText[prefix.Length..])];

    /// <summary>Writes plain keys, leased keys and jobs, which a restore writes in separate transactions.</summary>
    private List<string> Write()
    {
        _scene.Cluster.Call(async client =>
        {
            var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1));
            for (var number = 1; number <= 3; number++)
            {
                await client.PutAsync($"app/key/{number}", "");
                await client.PutAsync($"app/leased/{number}", "", new KvWriteOptions { Lease = lease });
                await client.PutAsync($"app/queue/q/jobs/{number:D20}", "job");
            }
        });

        return KeysOf(_scene.Cluster, "app/");
    }

    private KvRestoreResult Restore(SteppedCluster target, RestoreTarget selection) =>
        Done(new Restorer(target, selection, _scene, _scene.Notices).RunAsync(_scene.Source(at: null), null, default));
}
