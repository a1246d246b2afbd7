using System.Text;
using KvStore.Storage.Engine;
using KvStore.Storage.Scrubbing;

namespace KvStore.Node.Tests.Cluster;

public sealed class LogCompressionWorkerTests : IDisposable
{
    private const long ReserveBytes = 16 << 20;
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30), Delay = TimeSpan.FromSeconds(20);

    private readonly VirtualCluster _cluster = new(1)
    {
        Compression = new(),
        Configure = static options => options with
        {
            DataGroups = 1, CheckpointLogBytes = 16 << 10, WalSegmentBytes = 64 << 10, WalTargetBytes = 1 << 20,
            DiskReserveBytes = ReserveBytes, CompressionDelay = Delay,
        },
    };

    private bool _hasGarbage;
    private int _sweepSteps;

    public LogCompressionWorkerTests()
    {
        Victim.RecordStores = inner => new WrappedRecordStores(directory => new Store(inner.Open(directory), this));
        foreach (var node in _cluster.Nodes) node.Start();
        Victim.Workers.Stalled = "log compression";
        _cluster.WaitUntilReady();
        _cluster.Put("a", new string('x', 20_000));
        _cluster.RunFor(TimeSpan.FromSeconds(5));
    }

    private VirtualNode Victim => _cluster.Nodes[2];

    private string Directory =>
        $"{_cluster.OptionsOf(Victim.Id).DataDirectory}/groups/{_cluster.RangeOf("a").Group}/store-1";

    private IEnumerable<string> CompressedNames =>
        Victim.Disk.List(Directory).Where(name => name.EndsWith(".z", StringComparison.Ordinal));

    private int CompressedFiles => CompressedNames.Count();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Files_are_compressed_in_small_frames()
    {
        Victim.Workers.Stalled = null;

        _cluster.RunUntil(() => CompressedFiles == 4 && Victim.Node.CompressionPendingBytes == 0, Delay / 2);
        Assert.Equal(["KVZLOG02"], MagicNumbers());
    }

    [Fact]
    public void The_files_of_an_overwritten_log_are_neither_compressed_nor_pending_while_they_are_young()
    {
        _cluster.Put("a", new string('y', 20_000));
        _cluster.WaitUntilConverged(_cluster.RangeOf("a").Group);
        Victim.Workers.Stalled = null;
        _cluster.RunFor(Delay / 2);
        Assert.Equal((0, 0L), (CompressedFiles, Victim.Node.CompressionPendingBytes));

        _cluster.RunUntil(() => CompressedFiles == 9, Limit);
    }

    [Fact]
    public void On_a_scarce_disk_reclamation_waits_for_compression()
    {
        _cluster.RunUntil(() => Victim.Node.CompressionPendingBytes > 0, Limit);
        Victim.Disk.CapacityBytes = Victim.Disk.UsedBytes + ReserveBytes * 3 / 2;
        _hasGarbage = true;
        _cluster.RunFor(TimeSpan.FromSeconds(15));
        Assert.Equal(0, _sweepSteps);

        Victim.Workers.Stalled = null;

        _cluster.RunUntil(() => _sweepSteps > 0, TimeSpan.FromSeconds(2));
        Assert.Equal(4, CompressedFiles);
    }

    private string[] MagicNumbers() =>
    [
        .. CompressedNames.Select(name => UncachedReads.ReadAll(Victim.Disk, $"{Directory}/{name}"))
            .Select(content => Encoding.ASCII.GetString(content, 0, sizeof(ulong))).Distinct(),
    ];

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
