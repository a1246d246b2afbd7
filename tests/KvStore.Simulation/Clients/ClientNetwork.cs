using KvStore.Node;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Clients;

/// <summary>
/// Carries requests and responses between clients and nodes. Both are delayed and can be lost, and a dead node does not
/// respond.
/// </summary>
internal sealed class ClientNetwork(VirtualCluster cluster)
{
    private static readonly NodeError Unreachable = new(NodeErrorCode.Unavailable, "connection refused");
    private readonly VirtualRandom _random = VirtualRandom.Stream(cluster.Seed, "client network");

    /// <summary>How many of 1,000 requests and responses are lost.</summary>
    public int LostOfThousand { get; set; }

    /// <summary>Forwards calls through other nodes. Null if clients call every node directly.</summary>
    public ForwardedCalls? Forwarding { get; init; }

    public Task<Reply<T>> CallAsync<T>(VirtualNode node, TimeSpan timeLimit,
        Action<VirtualNode, Action<Reply<T>>> request)
    {
        var reply = new TaskCompletionSource<Reply<T>>();
        cluster.Clock.After(timeLimit, () => reply.TrySetResult(Reply<T>.Lost));
        if (_random.ChanceIn(LostOfThousand)) return reply.Task;
        if (Forwarding?.PickEntry(node) is not { } entry) Send(node, request, reply);
        else
            Send(entry, (_, answer) =>
                Forwarding.Forward(entry, node, timeLimit, request, answer, () => Send(node, request, reply)), reply);
        return reply.Task;
    }

    private void Send<T>(VirtualNode node, Action<VirtualNode, Action<Reply<T>>> request,
        TaskCompletionSource<Reply<T>> reply) => cluster.Clock.After(Delay(node), () => Arrive(node, request, reply));

    private void Arrive<T>(VirtualNode node, Action<VirtualNode, Action<Reply<T>>> request,
        TaskCompletionSource<Reply<T>> reply)
    {
        if (!node.IsUp)
        {
            cluster.Clock.After(Delay(node), () => reply.TrySetResult(Reply<T>.Refused(Unreachable)));
            return;
        }
        var life = node.Life;
        node.WhenThawed(() =>
        {
            if (life.HasEnded) return;
            try
            {
                Forwarding?.Prepare(node);
                request(node, answer =>
                {
                    if (life.HasEnded || _random.ChanceIn(LostOfThousand)) return;
                    cluster.Clock.After(Delay(node), () => reply.TrySetResult(answer));
                });
            }
            catch (LifeEndedException)
            {
                cluster.Trace.Line(() => $"node {node.Id} died over a request");
            }
        });
    }

    /// <summary>
    /// Returns a random delay for a message between a client and the node. In a cluster with regions, the client is in
    /// the node's region for half of the messages, and in a random region for the rest.
    /// </summary>
    private TimeSpan Delay(VirtualNode node)
    {
        var local = TimeSpan.FromMicroseconds(30 + _random.Next(600));
        return cluster.Network.Regions is { } regions && _random.Chance(50)
            ? local + regions.OneWay(_random.Pick(regions.Names), regions.RegionOf(node.Id), _random) : local;
    }
}
