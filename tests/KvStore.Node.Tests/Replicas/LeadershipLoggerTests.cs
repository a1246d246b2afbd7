using KvStore.Raft;

namespace KvStore.Node.Tests.Replicas;

public sealed class LeadershipLoggerTests
{
    [Fact]
    [Trait("Category", "Long")]
    public void A_node_without_a_quorum_writes_a_line_for_each_group_and_then_one_a_minute()
    {
        using var trace = new StringWriter();
        using var cluster = new VirtualCluster(1, trace: trace);
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        var groups = cluster.Map.Groups.Count;
        foreach (var node in cluster.Nodes.Skip(1)) node.Kill();
        trace.GetStringBuilder().Clear();
        cluster.RunFor(TimeSpan.FromMinutes(5.5));
        var lines = Lines(trace);
        Assert.Equal(groups, lines.Count(line => line.Contains("no leader for", StringComparison.Ordinal)));
        Assert.Equal(5,
            lines.Count(line => line.Contains("Still no leader in groups 0, 1, 2", StringComparison.Ordinal)));
        Assert.Equal(groups + 5, lines.Count);

        trace.GetStringBuilder().Clear();
        foreach (var node in cluster.Nodes.Skip(1)) node.Start();
        cluster.WaitUntilReady();
        Assert.Equal(groups, Lines(trace).Count(line => line.Contains("leader on node", StringComparison.Ordinal)));
    }

    private static List<string> Lines(StringWriter trace) =>
        [.. trace.ToString().Split('\n').Where(
            line => line.Contains($"node {new NodeId(1)} Information: ", StringComparison.Ordinal)
                || line.Contains($"node {new NodeId(1)} Warning: ", StringComparison.Ordinal))];
}
