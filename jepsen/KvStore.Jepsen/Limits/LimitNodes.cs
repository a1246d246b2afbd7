namespace KvStore.Jepsen.Limits;

/// <summary>
/// The roles of the three nodes. The seed rotates them, because a node that forwards a request can refuse it
/// differently from the leader.
/// </summary>
/// <param name="Called">The node that receives the calls.</param>
/// <param name="Stalled">The node to which the slow readers connect.</param>
/// <param name="Copied">The node whose replicas are reseeded. It has no open streams, so it can be restarted.</param>
internal sealed record LimitNodes(int Called, int Stalled, int Copied)
{
    public static LimitNodes Of(long seed) => new(NodeOf(seed), NodeOf(seed + 1), NodeOf(seed + 2));

    private static int NodeOf(long number) => (int)(number % 3) + 1;
}
