using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

public sealed class LogCompressionWorkerTests : IDisposable
{
    private const long ReserveBytes = 16 << 20;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private readonly VirtualCluster _cluster = new(1)
    {
        Compression = new(),
        Configure = static options => options with
        {
            DataGroups = 1, CheckpointLogBytes = 16 << 10, WalSegmentBytes = 64 << 10, WalTargetBytes = 1 << 20,
            DiskReserveBytes = ReserveBytes, FirstClusterVersionMax = ClusterFeature.CompressedLogFiles.Version - 1,
        },
    };

    private bool _hasGarbage;
    private int _sweepSteps;

    public LogCompressionWorkerTests()
    {
        Victim.RecordStores = inner => new WrappedRecordStores(directory => new Store(inner.Open(directory), this));
        foreach (var node in _cluster.Nodes) node.Start();
        _cluster.WaitUntilReady();
        _cluster.Put("a", new string('x', 20_000));
        _cluster.RunFor(TimeSpan.FromSeconds(5));
    }

    private VirtualNode Victim => _cluster.Nodes[2];

    private int CompressedFiles => Victim.Disk
        .List($"{_cluster.OptionsOf(Victim.Id).DataDirectory}/groups/{_cluster.RangeOf("a").Group}/store-1")
        .Count(name => name.EndsWith(".z", StringComparison.Ordinal));

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Files_are_compressed_only_from_cluster_version_5_on()
    {
        Assert.Equal((0, 0L), (CompressedFiles, Victim.Node.CompressionPendingBytes));

        Upgrade();

        _cluster.RunUntil(() => CompressedFiles == 4 && Victim.Node.CompressionPendingBytes == 0, Limit);
    }

    [Fact]
    public void On_a_scarce_disk_reclamation_waits_for_compression()
    {
        Victim.Workers.Stalled = "log compression";
        Upgrade();
        _cluster.RunUntil(() => Victim.Node.CompressionPendingBytes > 0, Limit);
        Victim.Disk.CapacityBytes = Victim.Disk.UsedBytes + ReserveBytes * 3 / 2;
        _hasGarbage = true;
        _cluster.RunFor(TimeSpan.FromSeconds(15));
        Assert.Equal(0, _sweepSteps);

        Victim.Workers.Stalled = null;

        _cluster.RunUntil(() => _sweepSteps > 0, TimeSpan.FromSeconds(2));
        Assert.Equal(4, CompressedFiles);
    }

    private void Upgrade() => MemberTests.Change(_cluster,
        new ChangeClusterMap { RaiseClusterVersion = ClusterFeature.CompressedLogFiles.Version });

    private sealed class Store(IRecordStore inner, LogCompressionWorkerTests test) : ForwardingRecordStore(inner)
    {
        public override long LogBytes => test._hasGarbage ? 1L << 40 : base.LogBytes;

        public override ReclaimStep? Reclaim(long until, IsLive isLive)
        {
            test._sweepSteps++;
            return null;
        }
    }
}
