using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Long-running maintenance of one group's store does not block the checkpoints of other groups.</summary>
public sealed class MaintenanceTests : IDisposable
{
    private const long WalBytes = 1 << 20, ReserveBytes = 16 << 20;
    private static readonly string Value = new('x', 10_000);

    private readonly VirtualCluster _cluster = new(1)
    {
        Configure = static options => options with
        {
            WalSegmentBytes = 64 << 10, WalTargetBytes = WalBytes, FollowerLagBytesMax = 16 << 10,
            DiskReserveBytes = ReserveBytes,
        },
    };

    private readonly Dictionary<string, ObservedStore> _stores = [];

    public MaintenanceTests()
    {
        Victim.RecordStores = inner => new WrappedRecordStores(
            directory => _stores[directory] = new ObservedStore(inner.Open(directory)));
        foreach (var node in _cluster.Nodes) node.Start();
        _cluster.WaitUntilReady();
    }

    private VirtualNode Victim => _cluster.Nodes[2];
    private GroupId Slow => _cluster.RangeOf("a").Group;
    private string OtherKey => new[] { "horse", "pear", "zebra" }.First(key => _cluster.RangeOf(key).Group != Slow);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_sweep_that_never_ends_does_not_let_the_log_fill()
    {
        var steps = 0;
        StoreOf(Slow).EndlessStep = () =>
        {
            steps++;
            _cluster.RunAside(TimeSpan.FromMilliseconds(1), Victim.Life);
        };
        _cluster.Put("a", new string('x', (int)WalBytes / 8));
        _cluster.RunUntil(() => steps > 0, TimeSpan.FromSeconds(5));

        for (var written = 0; written < 3 * WalBytes; written += Value.Length)
        {
            _cluster.Put(OtherKey, Value);
            Assert.InRange(Victim.Node.Status().WalBytes, 1, WalBytes - 1);
        }

        Assert.InRange(steps, 100, int.MaxValue);
    }

    [Fact]
    public void On_a_scarce_disk_a_replica_empties_and_deletes_its_file_before_another_begins()
    {
        List<(ObservedStore Store, int AllCheckpoints)> steps = [];
        string[] keys = ["a", OtherKey];
        foreach (var key in keys) _cluster.Put(key, Value);
        Victim.Disk.CapacityBytes = Victim.Disk.UsedBytes + ReserveBytes * 3 / 2;
        var stores = keys.Select(key => StoreOf(_cluster.RangeOf(key).Group)).ToList();
        foreach (var store in stores)
        {
            store.StepsPerFile = 3;
            store.EndlessStep = () =>
            {
                steps.Add((store, stores.Sum(each => each.Checkpoints)));
                _cluster.RunAside(TimeSpan.FromMilliseconds(1), Victim.Life);
            };
        }

        _cluster.RunUntil(() => steps.Count >= 30, TimeSpan.FromSeconds(30));

        var files = steps.Take(30).Chunk(3).ToList();
        Assert.All(files, file => Assert.Single(file.DistinctBy(step => step.Store)));
        Assert.All(files.Zip(files.Skip(1)),
            pair => Assert.True(pair.First[^1].AllCheckpoints < pair.Second[0].AllCheckpoints));
        Assert.Equal(2, files.DistinctBy(file => file[0].Store).Count());
    }

    [Fact]
    public void A_node_that_stops_while_it_loads_a_snapshot_closes_the_new_store()
    {
        StallLoadOfSnapshot();

        Victim.Node.Dispose();
        Victim.Stopped();

        Assert.All(_stores.Values, store => Assert.True(store.IsClosed));
    }

    [Fact]
    public void A_snapshot_that_takes_long_to_load_delays_the_checkpoints_of_other_groups_only_briefly()
    {
        StallLoadOfSnapshot();
        var other = StoreOf(_cluster.RangeOf(OtherKey).Group);
        var before = other.Checkpoints;

        _cluster.PutUntilAcknowledged(OtherKey, new string('x', (int)WalBytes / 8));

        _cluster.RunUntil(() => other.Checkpoints > before, TimeSpan.FromSeconds(5));
        Victim.Workers.Stalled = null;
        _cluster.WaitUntilConverged(Slow);
    }

    [Fact]
    public void A_checkpoint_that_finds_no_memory_is_repeated_later()
    {
        var store = StoreOf(Slow);
        store.HasMemory = false;
        var before = store.Checkpoints;
        _cluster.Put("a", new string('x', (int)WalBytes / 8));
        _cluster.RunUntil(() => store.Checkpoints > before, TimeSpan.FromSeconds(5));

        (store.HasMemory, before) = (true, store.Checkpoints);

        _cluster.RunUntil(() => store.Checkpoints > before, TimeSpan.FromSeconds(15));
        _cluster.WaitUntilConverged(Slow);
    }

    private void StallLoadOfSnapshot()
    {
        Victim.Kill();
        for (var i = 0; i < 30; i++) _cluster.PutUntilAcknowledged("a", Value);
        Victim.Start();
        Victim.Workers.Stalled = "snapshot loader";
        _cluster.RunUntil(() => Victim.Workers.Workers.Any(worker => worker.IsStalled), TimeSpan.FromSeconds(10));
    }

    private ObservedStore StoreOf(GroupId group) =>
        _stores.Single(each => each.Key.Contains($"/groups/{group}/", StringComparison.Ordinal)).Value;

    private sealed class ObservedStore(IRecordStore inner) : ForwardingRecordStore(inner)
    {
        private int _steps;

        public int Checkpoints { get; private set; }

        public bool IsClosed { get; private set; }

        public bool HasMemory { get; set; } = true;

        public int StepsPerFile { get; set; } = int.MaxValue;

        /// <summary>
        /// If set, the store reports a huge log, and each garbage collection step calls this action and frees nothing.
        /// The log grows with every step, so the sweep falls behind and is not paced.
        /// </summary>
        public Action? EndlessStep { get; set; }

        public override long LogBytes => EndlessStep is null ? base.LogBytes : (1L + _steps) << 40;

        public override ReclaimStep? Reclaim(long until, IsLive isLive)
        {
            EndlessStep!();
            return new ReclaimStep(DroppedBytes: 0, HasEmptiedFile: ++_steps % StepsPerFile == 0);
        }

        public override void Dispose()
        {
            IsClosed = true;
            base.Dispose();
        }

        public override bool BeginCheckpoint(ReadOnlyMemory<byte> state, Action<Exception?> completed)
        {
            Checkpoints++;
            if (HasMemory) return base.BeginCheckpoint(state, completed);
            completed(new InsufficientMemoryException());
            return true;
        }
    }
}
