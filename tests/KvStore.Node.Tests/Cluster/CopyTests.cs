using System.Globalization;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Nodes that start on a copy of their data directory, or with another token.</summary>
public sealed class CopyTests
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The node must detect the rollback of its data directory from a heartbeat. The simulated handshake does not
    /// reveal the rollback, and neither does the handshake of a leader of an earlier release.
    /// </summary>
    [Fact]
    public void A_heartbeat_alone_reveals_a_rollback_and_the_node_is_rebuilt()
    {
        using var cluster = VirtualCluster.Started(seed: 1);
        var group = cluster.RangeOf("k").Group;
        var follower = cluster.Nodes.First(node => node != cluster.WaitForLeaderOf(group));
        var directory = $"/data/{follower.Id}";
        follower.Kill();
        var snapshot = follower.Disk.CrashClone(seed: 1);
        follower.Start();
        cluster.Put("k", "acknowledged");
        cluster.WaitUntilConverged(group);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        follower.Kill();
        follower.Disk.DeleteDirectory(directory);
        Copy(snapshot, follower.Disk, directory);
        follower.Start();

        cluster.RunUntil(
            () => follower.Node.NotReadyReason?.Contains("rolled back", StringComparison.Ordinal) == true, Limit);
        cluster.WaitUntilReady();
        Assert.Equal(1, follower.Node.Outdated.Rollbacks);
        Assert.Equal("acknowledged", cluster.Get("k", ReadConsistency.Follower, follower));
    }

    [Fact]
    public void Another_token_alone_is_a_warning()
    {
        using var log = new StringWriter(CultureInfo.InvariantCulture);
        using var cluster = new VirtualCluster(seed: 2, nodes: 1, log);
        var node = cluster.Nodes[0];
        node.Start();
        cluster.WaitUntilReady();
        node.Crash();
        Assert.DoesNotContain("Token", log.ToString(), StringComparison.Ordinal);

        node.Configure = options => options with { Token = "other" };
        node.Start();

        cluster.WaitUntilReady();
        Assert.Contains("Token differs", log.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void A_separated_copy_relocates_a_node_that_is_only_in_its_log()
    {
        using var cluster = StartedWithoutCheckpoints();
        var added = new NodeRecord { ClientAddress = "10.0.0.4:7100", PeerAddress = "10.0.0.4:7200", Expected = true };
        var map = ChangeAndCrash(cluster, new ChangeClusterMap { AddNode = added });

        cluster.Configure = options => options with
        {
            Token = "trial", SeparateFromCluster = Convert.ToHexStringLower(map.ClusterId.Span),
            Founders = [.. map.Nodes.Select(each =>
                new InitialNode(each.Id, $"copy:710{each.Id}", $"copy:720{each.Id}"))],
        };
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();

        Assert.Equal("copy:7204", cluster.Nodes[0].Node.WithAddresses(map.Find(new NodeId(4))!).PeerAddress);
    }

    [Fact]
    public void Another_token_is_refused_if_only_the_log_has_other_addresses_than_the_settings()
    {
        using var cluster = StartedWithoutCheckpoints();
        cluster.Nodes[1].Crash();
        var move = new SetNodeAddresses { NodeId = 2, ClientAddress = "10.0.1.2:7100", PeerAddress = "10.0.1.2:7200" };
        ChangeAndCrash(cluster, new ChangeClusterMap { SetNodeAddresses = move });

        cluster.Nodes[0].Configure =
            options => options with { Token = "trial", Founders = [.. options.Founders.Take(2)] };

        Assert.Contains("--SeparateFromCluster", Assert.Throws<NodeStartException>(cluster.Nodes[0].Start).Message,
            StringComparison.Ordinal);
    }

    private static VirtualCluster StartedWithoutCheckpoints() =>
        VirtualCluster.Started(seed: 3, configure: options => options with { CheckpointsEachMap = false });

    private static ClusterMap ChangeAndCrash(VirtualCluster cluster, ChangeClusterMap change)
    {
        MemberTests.Change(cluster, change);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        var changed = cluster.Map;
        foreach (var node in cluster.Up.ToList()) node.Crash();
        return changed;
    }

    internal static void Copy(MemoryFileSystem from, MemoryFileSystem to, string directory)
    {
        to.CreateDirectory(directory);
        foreach (var name in from.List(directory))
        {
            if (DurableFile.Read(from, $"{directory}/{name}") is { } content)
                DurableFile.Write(to, directory, name, content);
            else Copy(from, to, $"{directory}/{name}");
        }
    }
}
