using KvStore.Shared.Versions;
using KvStore.Storage.Scrubbing;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Tests from when on a node salvages its WAL. The script disk-formats covers the real stores.</summary>
public sealed class FormatGateTests
{
    private static readonly uint Version = ClusterFeature.DiskProtection.Version;

    public enum Fault { FlippedBatch, DeletedVotes }

    [Theory, InlineData(Fault.FlippedBatch), InlineData(Fault.DeletedVotes)]
    public void Before_the_raise_a_node_refuses_a_corrupt_WAL_and_changes_no_file(Fault fault)
    {
        using var cluster = Started();
        var node = StopAndCorrupt(cluster, fault);
        cluster.StopAt(Version - 1);
        var before = FilesIn(node, "/data");

        var refusal = Assert.Throws<NodeStartException>(node.Start).Message;

        Assert.Contains(WalOf(node), refusal, StringComparison.Ordinal);
        Assert.Contains($"only from cluster version {Version} on", refusal, StringComparison.Ordinal);
        Assert.EndsWith($"kvctl node replace {node.Id}", refusal, StringComparison.Ordinal);
        Assert.Equal(before, FilesIn(node, "/data"));
    }

    [Theory, InlineData(Fault.FlippedBatch), InlineData(Fault.DeletedVotes)]
    public void After_the_raise_a_node_salvages_its_WAL(Fault fault)
    {
        using var cluster = Started();
        cluster.StopAt(Version - 1);
        foreach (var each in cluster.Nodes) each.Start();
        cluster.WaitUntilReady();
        var node = StopAndCorrupt(cluster, fault);

        node.Start();

        Assert.True(node.Node.HasSalvagedWal);
    }

    private static VirtualCluster Started() =>
        VirtualCluster.Started(1, nodes: 3, options => options with { DataGroups = 1 });

    private static VirtualNode StopAndCorrupt(VirtualCluster cluster, Fault fault)
    {
        var node = cluster.Nodes[2];
        cluster.Put("key", "value");
        cluster.Run(node.Node.StopAsync(TimeSpan.FromSeconds(1)));
        node.Stopped();

        if (fault == Fault.DeletedVotes) node.Disk.DeleteFile($"{WalOf(node)}/votes");
        else node.Disk.FlipBit($"{WalOf(node)}/00000001.wal", (4096 + 70) * 8);
        return node;
    }

    private static string WalOf(VirtualNode node) => $"/data/{node.Id}/wal";

    private static List<(string Path, uint Checksum)> FilesIn(VirtualNode node, string path) =>
        node.Disk.DirectoryExists(path)
            ? [.. node.Disk.List(path).SelectMany(name => FilesIn(node, $"{path}/{name}"))]
            : [(path, Storage.Crc32C.Of(UncachedReads.ReadAll(node.Disk, path)))];
}
