using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Tests.Cluster;

public sealed class DeletedWalFilesTests
{
    private const string Data = "/data/1";
    private const string Wal = $"{Data}/wal";

    public static TheoryData<ulong> Seeds => [.. Enumerable.Range(1, 8).Select(seed => (ulong)seed)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_single_node_loses_nothing_when_files_of_its_log_are_deleted(ulong seed)
    {
        var random = new Random((int)seed);
        using var cluster = SingleNode(seed);
        var node = cluster.Nodes[0];
        var value = new string('v', random.Next(1, 200_000));
        var keys = Enumerable.Range(0, random.Next(2, 30)).Select(i => $"k{i}").ToList();
        var writtenBefore = random.Next(1, keys.Count);

        foreach (var key in keys[..writtenBefore]) cluster.Put(key, value);
        if (seed % 4 < 2) DeleteDirectory(node);
        else DeleteFiles(node, [.. node.Disk.List(Wal).Where((_, i) => i == 0 || random.Next(2) == 0)]);
        foreach (var key in keys[writtenBefore..]) cluster.Put(key, value);

        // A clean stop comes before the periodic check, and a power failure after it.
        if (seed % 2 == 0) cluster.Run(node.Node.StopAsync(TimeSpan.Zero));
        else cluster.RunFor(TimeSpan.FromSeconds(1.1));
        node.Crash();
        node.Start();
        cluster.WaitUntilReady();

        Assert.All(keys, key => Assert.Equal(value, cluster.Get(key)));
    }

    [Fact]
    public void A_full_disk_delays_the_restoration_and_does_not_stop_the_node()
    {
        using var cluster = SingleNode(seed: 1);
        var node = cluster.Nodes[0];
        cluster.Put("k", "v");

        DeleteFiles(node, "00000001.wal");
        node.Disk.CapacityBytes = 0;
        cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.DoesNotContain(node.Disk.List(Wal), name => name.StartsWith("00000001", StringComparison.Ordinal));

        node.Disk.CapacityBytes = VirtualNode.DiskBytes;
        cluster.RunFor(TimeSpan.FromSeconds(1.1));
        node.Crash();
        node.Start();
        cluster.WaitUntilReady();

        Assert.Equal("v", cluster.Get("k"));
    }

    [Fact]
    public void A_node_whose_directory_is_deleted_stops_and_leaves_nothing_behind()
    {
        using var cluster = SingleNode(seed: 1);
        var machine = cluster.Nodes[0];
        var node = machine.Node;
        // The checkpoint of the first cluster map would fail before the check does.
        cluster.RunFor(TimeSpan.FromSeconds(3));

        machine.Disk.DeleteDirectory(Data);
        cluster.RunUntil(() => node.Failure is not null, TimeSpan.FromSeconds(3));

        Assert.Contains("was deleted while the node was running", node.Failure!.Message, StringComparison.Ordinal);
        Assert.False(machine.Disk.DirectoryExists(Data));
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_copy_in_place_of_the_log_has_each_write_when_it_is_acknowledged(ulong seed)
    {
        var random = new Random((int)seed);
        using var cluster = SingleNode(seed);
        var node = cluster.Nodes[0];
        var value = new string('v', random.Next(1, 200_000));
        var keys = Enumerable.Range(0, random.Next(3, 30)).Select(i => $"k{i}").ToList();
        var copiedAt = random.Next(1, keys.Count - 1);
        var replacedAt = random.Next(copiedAt, keys.Count);

        foreach (var key in keys[..copiedAt]) cluster.Put(key, value);
        CopyFiles(node, Wal, "/copy");
        foreach (var key in keys[copiedAt..replacedAt]) cluster.Put(key, value);
        node.Disk.DeleteDirectory(Wal);
        node.Disk.Rename("/copy", Wal);
        foreach (var key in keys[replacedAt..]) cluster.Put(key, value);

        node.Kill();
        node.Start();
        cluster.WaitUntilReady();
        Assert.All(keys, key => Assert.Equal(value, cluster.Get(key)));
    }

    [Fact]
    public void No_write_is_acknowledged_while_a_copy_cannot_be_brought_up_to_date()
    {
        using var cluster = new VirtualCluster(seed: 1, nodes: 1);
        var (node, isFailing) = (cluster.Nodes[0], false);
        node.Files = files => new UnexaminableFiles(files, () => isFailing);
        node.Start();
        cluster.WaitUntilReady();
        CopyFiles(node, Wal, "/copy");
        node.Disk.DeleteDirectory(Wal);
        node.Disk.Rename("/copy", Wal);

        isFailing = true;
        var put = cluster.Propose(node, cluster.RangeOf("k"), VirtualBatch.Put("k", "v"));
        cluster.RunFor(TimeSpan.FromSeconds(2.5));
        Assert.False(put.IsCompletedSuccessfully);

        isFailing = false;
        cluster.PutUntilAcknowledged("k", "v");
        node.Kill();
        node.Start();
        cluster.WaitUntilReady();
        Assert.Equal("v", cluster.Get("k"));
    }

    [Fact]
    public void A_directory_that_is_missing_for_a_moment_does_not_stop_the_node()
    {
        using var cluster = SingleNode(seed: 1);
        var node = cluster.Nodes[0];

        node.Disk.Rename(Data, "/moved");
        cluster.RunFor(TimeSpan.FromSeconds(1));
        node.Disk.Rename("/moved", Data);
        cluster.RunFor(TimeSpan.FromSeconds(3));

        Assert.Null(node.Node.Failure);
    }

    [Fact]
    public void Errors_of_the_check_do_not_stop_the_node()
    {
        using var cluster = new VirtualCluster(seed: 1, nodes: 1);
        var (node, isFailing) = (cluster.Nodes[0], false);
        node.Files = files => new UnexaminableFiles(files, () => isFailing);
        node.Start();
        cluster.WaitUntilReady();

        isFailing = true;
        cluster.RunFor(TimeSpan.FromSeconds(5));
        cluster.Put("k", "v");

        Assert.Null(node.Node.Failure);
    }

    [Fact]
    public void A_node_stops_rather_than_overwrite_the_directory_of_another_node()
    {
        using var other = SingleNode(seed: 2);
        other.Put("k", "other");
        var foreign = other.Nodes[0];
        using var cluster = SingleNode(seed: 1);
        var (disk, node) = (cluster.Nodes[0].Disk, cluster.Nodes[0].Node);

        disk.Rename(Data, "/moved");
        disk.CreateDirectory(Wal);
        string[] paths = [$"{Data}/IDENTITY", .. foreign.Disk.List(Wal).Select(name => $"{Wal}/{name}")];
        foreach (var path in paths) Write(disk, path, Read(foreign.Disk, path));
        var put = cluster.Propose(cluster.Nodes[0], cluster.RangeOf("k"), VirtualBatch.Put("k", "own"));
        cluster.RunUntil(() => node.Failure is not null, TimeSpan.FromSeconds(3));

        Assert.False(put.IsCompletedSuccessfully);
        Assert.All(paths, path => Assert.Equal(Read(foreign.Disk, path), Read(disk, path)));
    }

    private static void CopyFiles(VirtualNode node, string from, string to)
    {
        node.Disk.CreateDirectory(to);
        foreach (var name in node.Disk.List(from)) Write(node.Disk, $"{to}/{name}", Read(node.Disk, $"{from}/{name}"));
    }

    private static byte[] Read(MemoryFileSystem disk, string path)
    {
        using var file = disk.Open(path, FileOpen.ReadOnly);
        var content = new byte[file.Length];
        file.ReadAt(content, 0);
        return content;
    }

    private static void Write(MemoryFileSystem disk, string path, byte[] content)
    {
        using var file = disk.Open(path, FileOpen.CreateNew);
        file.WriteAt(content, 0);
    }

    private static VirtualCluster SingleNode(ulong seed) => VirtualCluster.Started(seed, nodes: 1);

    // Both methods sync the deletion, because the simulated power failure could otherwise undo it.
    private static void DeleteFiles(VirtualNode node, params string[] names)
    {
        foreach (var name in names) node.Disk.DeleteFile($"{Wal}/{name}");
        node.Disk.SyncDirectory(Wal);
    }

    private static void DeleteDirectory(VirtualNode node)
    {
        node.Disk.DeleteDirectory(Wal);
        node.Disk.SyncDirectory(Data);
    }

    private sealed class UnexaminableFiles(IFileSystem inner, Func<bool> isFailing) : IFileSystem
    {
        public bool FileExists(string path) => isFailing() && path.StartsWith(Wal, StringComparison.Ordinal)
            ? throw new IOException($"access of '{path}' failed: stale file handle") : inner.FileExists(path);

        public IFile Open(string path, FileOpen mode) => inner.Open(path, mode);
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
