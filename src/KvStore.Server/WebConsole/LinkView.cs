using KvStore.Protocol.Problems;

namespace KvStore.Server.WebConsole;

/// <summary>One direction of the direct link between two nodes.</summary>
/// <param name="Condition">A <see cref="LinkCondition"/> in lower case.</param>
/// <param name="Ms">The round trip on the path in use, if it is known.</param>
/// <param name="Relay">The node that carries the traffic instead, if any.</param>
internal sealed record LinkView(ulong From, ulong To, string Condition, double? Ms, ulong? Relay)
{
    public static LinkView[] All(ClusterReport cluster) =>
    [
        .. from source in cluster.Nodes
        from target in cluster.Nodes
        where source.Id != target.Id
        let condition = cluster.Runs(source) && cluster.Runs(target)
            ? LinkProblems.ConditionOf(source, target) : LinkCondition.Unknown
        select new LinkView(source.Id, target.Id, condition.ToString().ToLowerInvariant(),
            RoundTripMs(source, target), source.LinkTo(target.Id)?.RelayNode is > 0 and var relay ? relay : null),
    ];

    private static double? RoundTripMs(NodeReport source, NodeReport target) =>
        source.Status is { } status && status.RoundTripMicroseconds.TryGetValue(target.Id, out var microseconds)
            ? microseconds / 1000.0 : null;
}
