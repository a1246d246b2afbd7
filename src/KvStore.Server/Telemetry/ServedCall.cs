using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Telemetry;

/// <summary>A call that this node serves itself, or a batch of a session.</summary>
/// <param name="Operation">The name of its first operation, as in metrics.</param>
/// <param name="Range">The range of its first key, or null if this node does not know the range.</param>
/// <param name="Begin">When the node received it.</param>
internal readonly record struct ServedCall(string Operation, CallOrigin Origin, RangeDescriptor? Range,
    MonotonicTime Begin)
{
    public int BatchSize { get; init; } = 1;

    /// <summary>Whether the call may involve groups other than that of <see cref="Range"/>.</summary>
    public bool MaySpanGroups { get; init; }

    public KeyspaceId Keyspace => Range?.Keyspace ?? KeyspaceId.None;
}
