using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Clients;

/// <summary>
/// Sends a client's lock and election requests to the lock's home group, which is the Raft group that stores the lock.
/// It starts at any node, follows redirects to the leader, and retries until its timeout.
/// </summary>
internal sealed class HomeCaller(SimulatedClient client)
{
    /// <summary>The timeout of one attempt, which is long enough for a request that waits for the lock.</summary>
    public static readonly TimeSpan AttemptTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(15);
    private VirtualNode? _node;
    /// <summary>
    /// The node that did not answer the last attempt. The next attempt avoids this node, because a node whose disk was
    /// wiped never answers.
    /// </summary>
    private VirtualNode? _silent;

    private SimulationRun Run => client.Run;

    /// <summary>
    /// Retries the request until it succeeds or fails permanently because the lease, lock, token or session is no
    /// longer valid. Returns a lost reply if neither happens within <c>TimeLimit</c>.
    /// </summary>
    public async Task<Reply<T>> RepeatAsync<T>(string name, Action<VirtualNode, GroupId, Action<Reply<T>>> request,
        TimeSpan? attemptTime = null)
    {
        var until = Run.Cluster.Clock.Now + TimeLimit;
        while (true)
        {
            if (Run.HomeOf(name) is { } home)
            {
                var node = _node ??= PickNode();
                var reply =
                    await Run.ClientNetwork.CallAsync<T>(node, attemptTime ?? AttemptTime,
                        (at, answer) => request(at, home, answer));
                if (reply.IsAnswered)
                {
                    Run.OperationAnswered();
                    return reply;
                }
                _silent = reply.IsLost ? node : null;
                _node = reply.Error is { } refused && refused.LeaderNode != NodeId.None
                    ? Run.Cluster.MachineOf(refused.LeaderNode) : null;
                if (reply.Error is { Code: NodeErrorCode.LeaseNotFound or NodeErrorCode.LockNotFound
                    or NodeErrorCode.Fenced or NodeErrorCode.SessionExpired })
                    return reply;
            }
            if (Run.IsHalted || Run.Cluster.Clock.Now > until) return Reply<T>.Lost;
            await Run.Cluster.DelayAsync(
                client.Random.Between(TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(60)));
        }
    }

    private VirtualNode PickNode()
    {
        var nodes = Run.Cluster.Nodes;
        var picked = client.Random.Pick(nodes);
        return picked == _silent ? nodes[(int)(picked.Id.Value % (ulong)nodes.Count)] : picked;
    }
}
