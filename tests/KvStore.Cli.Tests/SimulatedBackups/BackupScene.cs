using KvStore.Backup;
using KvStore.Backup.Catalog;
using KvStore.Backup.Continuous;
using KvStore.Backup.Full;
using KvStore.Backup.Progress;
using KvStore.Backup.Restores;
using KvStore.Client;
using KvStore.Metamorphic.Stack;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// A test fixture with a virtual cluster under write load, and kvctl's code to back it up. By default, the cluster
/// retains almost no history. This class also serves as kvctl's clock.
/// </summary>
internal sealed class BackupScene : TimeProvider, IDisposable
{
    private ContinuousBackup? _run;

    public BackupScene(ulong seed, int nodes = 1, BackupBug bug = BackupBug.None, long heldBytesMax = 1 << 30)
    {
        Life = new KvctlLife { Bug = bug };
        Cluster = new(new VirtualConnection(seed, nodes,
            options => options with { HistoryRevisionsKept = 2, BackupHistoryBytesMax = heldBytesMax }), Life);
        Random = VirtualRandom.Stream(seed, "scene");
        Storage = new MemoryStorage(Life, this);
        Writes = new AcknowledgedWrites(World);
    }

    public VirtualCluster World => Cluster.World;
    public VirtualRandom Random { get; }
    public KvctlLife Life { get; }
    public SteppedCluster Cluster { get; }
    public MemoryStorage Storage { get; }
    public AcknowledgedWrites Writes { get; }
    public List<string> Told { get; } = [];
    public KvContinuousBackupOptions Options { get; set; } = new() { Interval = TimeSpan.FromSeconds(1) };
    public byte[]? UserKey { get; set; }

    /// <summary>Collects warnings in <see cref="Told"/>.</summary>
    public Notices Notices => new(static _ => { }, Told.Add);

    public int Moves { get; private set; }
    public long Second => World.WallClock.ToUnixTimeSeconds();

    /// <summary>The recovery windows, as `backup show` reports them.</summary>
    public List<RecoveryWindow> Covered => RecoveryWindow.Merge(
        Done(LogCatalog.ReadAsync(Storage, Done(BackupCatalog.ReadAsync(Storage, default)).Finished, default)).Windows);

    public override DateTimeOffset GetUtcNow() => World.WallClock;

    public override long GetTimestamp() => World.WallClock.Ticks;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public static void Done(Task task)
    {
        Assert.True(task.IsCompleted, "all runs on one thread");
        task.GetAwaiter().GetResult();
    }

    public static T Done<T>(Task<T> task)
    {
        Done((Task)task);
        return task.Result;
    }

    public void Pass(double seconds) => World.RunFor(TimeSpan.FromSeconds(seconds));

    /// <summary>Runs steps of `backup run` one second apart, unless <see cref="Life"/> injects a failure.</summary>
    public void Save(int steps)
    {
        _run ??= new ContinuousBackup(Cluster, Storage, UserKey, Options, this, Notices);
        for (var i = 0; i < steps && !Life.HasFailed; i++)
        {
            World.RunFor(Options.Interval);
            var step = _run.StepAsync(default);
            if (!Life.HasFailed && step.Exception?.InnerException is not KvUnavailableException) Done(step);
        }
    }

    /// <summary>Simulates an exit of kvctl, so that the next <see cref="Save"/> runs as a new process.</summary>
    public void EndKvctl()
    {
        if (_run is not null) Done(_run.DisposeAsync().AsTask());
        _run = null;
        Life.Revive();
    }

    /// <summary>Crashes single nodes or the whole cluster, and moves replicas, until the given second.</summary>
    public void Disturb(long until) => World.Clock.After(TimeSpan.FromMilliseconds(Random.Between(1500, 3000)), () =>
    {
        if (Second >= until) return;
        var group = World.Map.Find(Random.Pick(World.Map.Ranges).Group)!;
        var to = World.Nodes.FirstOrDefault(node => group.Replicas.All(replica => replica.Node != node.Id));
        var move = new MoveReplica
        {
            GroupId = group.Id.Value, FromReplica = Random.Pick(group.Replicas).Id.Value, ToNode = to?.Id.Value ?? 0,
        };
        to?.Node.Writes.Propose(GroupId.Meta, new GroupCommand { ChangeClusterMap = new() { MoveReplica = move } },
            World.SoonEnough, CallRetry.UntilAnswered, (_, result, _) => Moves += result.Flag ? 1 : 0);
        World.Clock.After(TimeSpan.FromMilliseconds(Random.Next(200)), () =>
        {
            var victims = Random.Chance(20) ? World.Nodes : [World.LeaderOf(group.Id) ?? Random.Pick(World.Nodes)];
            foreach (var node in victims) node.Crash();
            World.Clock.After(TimeSpan.FromMilliseconds(Random.Next(2500)), () =>
            {
                foreach (var node in victims) node.Start();
                Disturb(until);
            });
        });
    });

    public SteppedCluster NewCluster() =>
        new(new VirtualConnection(Random.Next(), 1, options => options with { Token = "new" }), Life);

    public RestoreSource Source(long? at) =>
        Done(RestoreSourceSelector.SelectAsync(Storage, RestoreTarget.WholeCluster, at, UserKey, GetUtcNow(), Notices,
            default));

    public Task<StoredBackup> CreateAsync(SteppedCluster cluster) =>
        new FullBackupWriter(cluster, Storage, UserKey, Options.FullBackup, this, Notices).CreateAsync(default);

    public List<string> Prune(KvPruneOptions options, DateTimeOffset now) =>
        Done(new Pruner(Storage, options, now, Notices).RunAsync(default));

    public Task<KvRestoreResult> RestoreAsync(SteppedCluster target, long? at) =>
        new Restorer(target, RestoreTarget.WholeCluster, this, Notices).RunAsync(Source(at), null, default);

    /// <summary>Restores a recovery point into a new cluster and verifies the restored data.</summary>
    public List<KvEntry> Check(long at)
    {
        using var target = NewCluster();
        Done(RestoreAsync(target, at));
        return Check(at, target);
    }

    public List<KvEntry> Check(long at, SteppedCluster target)
    {
        var entries = target.Entries("default");
        Writes.Check(at, entries);
        Assert.True(entries.TrueForAll(entry => entry.ModRevision > Writes.Revision), "revisions went back");
        Assert.Empty(target.Entries("system"));
        return entries;
    }

    public void Dispose()
    {
        EndKvctl();
        Storage.Dispose();
        World.Dispose();
    }
}
