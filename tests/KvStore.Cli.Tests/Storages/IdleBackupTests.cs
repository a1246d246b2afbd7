using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Progress;
using KvStore.Cli.Tests.SimulatedBackups;
using KvStore.Metamorphic.Stack;
using KvStore.Simulation.World;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;

namespace KvStore.Cli.Tests.Storages;

/// <summary>A continuous backup of an idle cluster into a store that charges per request.</summary>
public sealed class IdleBackupTests : IDisposable
{
    private readonly VirtualCluster _world;
    private readonly SteppedCluster _cluster;
    private readonly MemoryStorage _storage;
    private readonly ContinuousBackup _run;

    public IdleBackupTests()
    {
        var life = new KvctlLife();
        _cluster = new(new VirtualConnection(1, 1, options => options), life);
        _world = _cluster.World;
        var clock = _cluster.Connection.Time;
        _storage = new MemoryStorage(life, clock) { ChargesPerRequest = true };
        var options = new KvContinuousBackupOptions { FullBackupInterval = TimeSpan.FromMinutes(5) };
        _run = new ContinuousBackup(_cluster, _storage, null, options, clock, new Notices(Assert.Fail, Assert.Fail));
        Step(4);
    }

    private long Second => _world.WallClock.ToUnixTimeSeconds();

    private List<RecoveryWindow> Windows => Done(
        LogCatalog.ReadAsync(_storage, Done(BackupCatalog.ReadAsync(_storage, default)).Finished, default)).Windows;

    public void Dispose()
    {
        Done(_run.DisposeAsync().AsTask());
        _storage.Dispose();
        _world.Dispose();
    }

    [Scenario]
    public void It_adds_no_object_and_the_nodes_report_that_it_is_up_to_date()
    {
        Step(2);
        var files = _storage.Files.Count;
        for (var step = 0; step < 48; step++)
        {
            Step(1);
            Assert.All(SavedSeconds(), saved => Assert.InRange(saved, Second - 7, Second));
        }
        Assert.Equal(files, _storage.Files.Count);
        Assert.InRange(Assert.Single(Windows).Until, Second - 11, Second);
    }

    [Scenario]
    public void A_write_a_change_of_users_and_a_full_backup_become_restorable_at_once()
    {
        Assert.Single(RecoveryWindow.Merge(Windows));
        foreach (var change in (Action[])[Put, () => _cluster.Users = [1]])
        {
            Step(3);
            change();
            Step(1);
            var stored = Second;
            Step(1);
            Assert.True(Assert.Single(Windows).Until > stored);
        }
        while (_storage.Files.Keys.Count(name => Path.GetFileName(name) == "manifest.json") < 2) Step(1);
        Step(2);
        Assert.Equal(2, Windows.Count(window => window.From <= window.Until));
    }

    private void Put() => Done(_cluster.PutAsync("default", "a", "1", null, default));

    private IEnumerable<long> SavedSeconds() => _world.Nodes[0].Node.Status().Replicas
        .SelectMany(replica => replica.Holds).Select(hold => (long)hold.SavedSecond);

    private void Step(int count)
    {
        for (var i = 0; i < count; i++)
        {
            _world.RunFor(TimeSpan.FromSeconds(5));
            Done(_run.StepAsync(default));
        }
    }
}
