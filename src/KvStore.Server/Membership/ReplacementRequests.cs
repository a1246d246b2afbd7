using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Membership;

/// <summary>
/// The processes that are waiting to replace a lost node, as seen by the leader of the meta group. An operator's
/// ReplaceNode call admits the most recent one. They repeat their requests, so entries can expire quickly. Thread-safe.
/// </summary>
internal sealed class ReplacementRequests(ITimeSource time)
{
    private static readonly TimeSpan Kept = TimeSpan.FromSeconds(10);
    /// <summary>
    /// How long ReplaceNode waits for a join request from the replacement process. A newly elected leader has to wait,
    /// because it has not received such a request yet. The limit must be below the SDK's timeout of 3 s per attempt, or
    /// the caller would never receive the response.
    /// </summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly Dictionary<NodeId, (NodeRecord Newcomer, MonotonicTime At)> _newest = [];

    public void Note(NodeRecord newcomer)
    {
        lock (_lock) _newest[new NodeId(newcomer.NodeId)] = (newcomer, time.Now);
    }

    /// <summary>Returns the process that is waiting to replace the node, or null if there is none.</summary>
    /// <param name="node">The lost node.</param>
    /// <param name="holder">The id of the data directory that is currently registered for the node. Requests from that
    /// directory are ignored.</param>
    /// <param name="cancellationToken">Cancels the wait for a request.</param>
    public async Task<NodeRecord?> FindAsync(
        NodeId node, ReadOnlyMemory<byte> holder, CancellationToken cancellationToken)
    {
        for (var until = time.Now + TimeLimit; ; await Ambient.Delay(Pause, cancellationToken).ConfigureAwait(false))
        {
            lock (_lock)
                if (_newest.TryGetValue(node, out var found) && time.Now - found.At < Kept
                    && !found.Newcomer.Incarnation.Span.SequenceEqual(holder.Span))
                    return found.Newcomer;
            if (time.Now >= until) return null;
        }
    }
}
