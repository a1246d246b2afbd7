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
    /// How long to wait for a request, because a new leader has not received any yet. The SDK abandons an attempt after
    /// 3 s, so the wait must end before that, or the caller never receives the answer.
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
    /// <param name="holder">The node's current incarnation, whose earlier requests are ignored.</param>
    /// <param name="cancellationToken">Cancels the wait for a request.</param>
    public async Task<NodeRecord?> FindAsync(
        NodeId node, ReadOnlyMemory<byte> holder, CancellationToken cancellationToken)
    {
        for (var until = time.Now + TimeLimit; ; await Task.Delay(Pause, cancellationToken).ConfigureAwait(false))
        {
            lock (_lock)
                if (_newest.TryGetValue(node, out var found) && time.Now - found.At < Kept
                    && !found.Newcomer.Incarnation.Span.SequenceEqual(holder.Span))
                    return found.Newcomer;
            if (time.Now >= until) return null;
        }
    }
}
