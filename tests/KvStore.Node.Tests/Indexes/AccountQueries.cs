using KvStore.Node.Indexes;
using KvStore.Node.Tests.HandOffs;
using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Indexes;

/// <summary>
/// Extension methods that call the index API for the records under "acct/". The calls go through the cluster's last
/// running node.
/// </summary>
internal static class AccountQueries
{
    public static IndexName Named(string name) => new(KeyspaceId.Default, Bytes("acct/"), name);

    public static IndexQuery By(string index, params string[] equal) =>
        new(Named(index), new IndexFilter([.. equal.Select(QueryValue.Literal)]));

    public static string KeysOf(IndexPage page) =>
        string.Join(' ', page.Records.Select(record => record.Key.ToStringUtf8()["acct/".Length..]));

    public static KvNode Caller(this MovingCluster cluster) => cluster.World.Up.Last().Node;

    public static IndexPage Query(this MovingCluster cluster, IndexQuery query) =>
        cluster.World.Run(cluster.Caller().IndexQueries.QueryAsync(query, cluster.World.SoonEnough));

    public static IndexPage Count(this MovingCluster cluster, IndexQuery query) =>
        cluster.World.Run(cluster.Caller().IndexQueries.CountAsync(query, cluster.World.SoonEnough));

    /// <summary>Reads all pages, and returns the keys without the prefix.</summary>
    public static string QueryAll(this MovingCluster cluster, IndexQuery query)
    {
        var page = cluster.Query(query);
        Assert.InRange(page.Records.Count, 0, query.Limit);
        return page.Next.IsEmpty ? KeysOf(page)
            : $"{KeysOf(page)} {cluster.QueryAll(query with { Position = page.Next })}".Trim();
    }

    public static IndexDescriptor Declare(this MovingCluster cluster, IndexDefinition index) =>
        cluster.World.Run(cluster.Caller().Indexes.CreateAsync(index, cluster.World.SoonEnough));

    public static IndexDescriptor AwaitBuild(this MovingCluster cluster, string name) =>
        cluster.World.Run(cluster.Caller().Indexes.DescribeAsync(Named(name), cluster.World.SoonEnough,
            until: cluster.World.Clock.Now + MovingCluster.Enough));

    public static void Write(this MovingCluster cluster, string key, string? value) => Assert.Equal(CommandStatus.Ok,
        cluster.World.Run(cluster.SendAsync($"acct/{key}",
            value is null ? Delete($"acct/{key}") : Put($"acct/{key}", value))).Status);

    /// <summary>
    /// Returns whether a query result is still valid. It commits a transaction that consists only of the conditions
    /// that came with the result.
    /// </summary>
    public static bool Holds(this MovingCluster cluster, IndexPage result)
    {
        var commit = new Transaction { AcrossRanges = true, Compares = { result.Conditions } };
        return cluster.World.Run(cluster.SendAsync("acct/", Txn.Command(commit))).Response().Succeeded;
    }

    /// <summary>Moves the records from this key on to another group.</summary>
    public static void SplitRecords(this MovingCluster cluster, string key)
    {
        var spread = new SpreadPrefix { KeyspaceId = KeyspaceId.Default.Value, Prefix = Bytes("acct/") };
        cluster.World.Run(
            cluster.Caller().Keyspaces.ChangeAsync(new() { SpreadPrefix = spread }, cluster.World.SoonEnough));
        cluster.World.RunFor(TimeSpan.FromMilliseconds(500));
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin($"acct/{key}", $"acct/{key}")));
    }
}
