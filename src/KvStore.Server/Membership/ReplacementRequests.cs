using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Membership;

/// <summary>
/// Who asks for the place of which lost node, as the leader of the meta group has heard: it is given to the one that
/// asks when an operator says so. They ask again and again, so nothing is kept for long. Thread-safe.
/// </summary>
internal sealed class ReplacementRequests(ITimeSource time)
{
    private static readonly TimeSpan Kept = TimeSpan.FromSeconds(10);
    /// <summary>A new leader has heard of nobody yet.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly Lock _lock = new();
    private readonly Dictionary<NodeId, (NodeRecord Newcomer, MonotonicTime At)> _newest = [];

    public void Note(NodeRecord newcomer)
    {
        lock (_lock) _newest[new NodeId(newcomer.NodeId)] = (newcomer, time.Now);
    }

    /// <summary>Null when nobody asks.</summary>
    /// <param name="node">Whose place it is.</param>
    /// <param name="holder">The incarnation that has it: what that one asked before it had it counts no more.</param>
    /// <param name="cancellationToken">Ends the wait for a request.</param>
    public async Task<NodeRecord?> FindAsync(
        NodeId node, ReadOnlyMemory<byte> holder, CancellationToken cancellationToken)
    {
        for (var until = time.Now + Patience; ; await Task.Delay(Pause, cancellationToken).ConfigureAwait(false))
        {
            lock (_lock)
                if (_newest.TryGetValue(node, out var found) && time.Now - found.At < Kept
                    && !found.Newcomer.Incarnation.Span.SequenceEqual(holder.Span))
                    return found.Newcomer;
            if (time.Now >= until) return null;
        }
    }
}
