using KvStore.Node.Scrubbing;
using KvStore.Node.Startup;
using KvStore.Node.Tests.Admission;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Tests.Cluster;

public sealed class ScrubberTests : IDisposable
{
    private const string Data = "/data/1";
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(3);
    private readonly VirtualCluster _cluster = new(seed: 1, nodes: 1);

    private VirtualNode Machine => _cluster.Nodes[0];

    private Scrubber Scrubber => Machine.Node.Scrubber!;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Passes_repeat_without_a_request()
    {
        Start(new ScrubOptions(TimeSpan.FromMinutes(1), long.MaxValue));
        _cluster.RunUntil(() => Scrubber.Status is { Progress.Item: null, BytesTotal: > 0 }, Limit);

        Machine.Disk.FlipBit($"{Data}/IDENTITY", bit: 200);

        _cluster.RunUntil(() => Scrubber.Status.Unrepaired == 1, Limit);
    }

    [Fact]
    public void A_pass_keeps_to_its_rate()
    {
        const int BytesPerSecond = 100_000;
        Start(new ScrubOptions(TimeSpan.Zero, BytesPerSecond));
        _cluster.Put("k", new string('v', 2 * BytesPerSecond));
        var began = _cluster.Clock.Now;

        var bytes = Verify().PassBytes;

        Assert.InRange(bytes, 2 * BytesPerSecond, (_cluster.Clock.Now - began).TotalSeconds * BytesPerSecond);
    }

    [Theory]
    [InlineData(false, 0, 1)]
    [InlineData(true, 1.5, 10)]
    public void A_pass_gives_way_to_slow_writes(bool hasSlowWrites, double secondsMin, double secondsMax)
    {
        Start(new ScrubOptions(TimeSpan.Zero, long.MaxValue));
        for (var i = 0; i < 64; i++) _cluster.Put($"k{i}", new string('v', 128 << 10));
        if (hasSlowWrites) SlowWrites.Report(_cluster);
        var began = _cluster.Clock.Now;

        Verify();

        Assert.InRange((_cluster.Clock.Now - began).TotalSeconds, secondsMin, secondsMax);
    }

    [Fact]
    public void Every_file_that_identifies_the_node_or_a_replica_is_verified()
    {
        Start(new ScrubOptions(TimeSpan.Zero, long.MaxValue));
        string[] names =
        [
            "IDENTITY", "OUTDATED", "PEER-RUNS", "PEERS", "REMOVED", "REPLICA-1", "RUNS", "SEPARATED", "TOKEN",
            "groups/1/REPLICA",
        ];
        foreach (var name in names) DurableFile.Write(Machine.Disk, Data, name, "corrupt"u8);

        Assert.Equal(names.Select(name => $"{Data}/{name}"), Verify().PassFindings.Select(finding => finding.Path));
    }

    [Fact]
    public void A_file_that_cannot_be_opened_is_reported_and_does_not_block_the_pass()
    {
        UnopenableFile? files = null;
        Machine.Files = inner => files = new UnopenableFile(inner);
        Start(new ScrubOptions(TimeSpan.Zero, long.MaxValue));
        files!.Path = $"{Data}/IDENTITY";
        Machine.Disk.FlipBit($"{Data}/TOKEN", bit: 200);

        var findings = Verify().PassFindings;

        Assert.Equal(["IDENTITY", $"{Data}/TOKEN"], findings.Select(finding => finding.Path));
        Assert.Equal("it cannot be verified: permission denied", findings[0].Problem);
        files.Path = null;
        _cluster.RunUntil(() => Scrubber.Status.Unrepaired == 1, Limit);
    }

    private void Start(ScrubOptions scrub)
    {
        Machine.Configure = options => options with { Scrub = scrub, DataGroups = 1 };
        Machine.Start();
        _cluster.WaitUntilReady();
    }

    private ScrubStatus Verify()
    {
        var request = Scrubber.Request();
        _cluster.RunUntil(() => Scrubber.IsServed(request), Limit);
        return Scrubber.Status;
    }

    private sealed class UnopenableFile(IFileSystem inner) : IFileSystem
    {
        public string? Path { get; set; }

        public IFile Open(string path, FileOpen mode) =>
            path == Path ? throw new IOException("permission denied") : inner.Open(path, mode);

        public bool FileExists(string path) => inner.FileExists(path);
        public bool DirectoryExists(string path) => inner.DirectoryExists(path);
        public void CreateDirectory(string path) => inner.CreateDirectory(path);
        public IReadOnlyList<string> List(string path) => inner.List(path);
        public void DeleteFile(string path) => inner.DeleteFile(path);
        public void DeleteDirectory(string path) => inner.DeleteDirectory(path);
        public void Rename(string from, string to) => inner.Rename(from, to);
        public void SyncDirectory(string path) => inner.SyncDirectory(path);
        public long AvailableBytes(string path) => inner.AvailableBytes(path);
        public IDisposable? TryLock(string path) => inner.TryLock(path);
    }
}
