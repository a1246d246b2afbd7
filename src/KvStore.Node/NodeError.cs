using KvStore.Raft;
using KvStore.StateMachine.Commands;

namespace KvStore.Node;

/// <summary>
/// Why an operation was not done. With <see cref="OutcomeUnknown"/> a write was proposed and may or may not take
/// effect; without it, it certainly does not.
/// </summary>
public sealed record NodeError(NodeErrorCode Code, string Message)
{
    public bool OutcomeUnknown { get; init; }
    public TimeSpan RetryAfter { get; init; }
    public StateMachine.Placement.RangeDescriptor? Range { get; init; }
    /// <summary>The name of the keyspace of <see cref="Range"/>, under which clients store their routes.</summary>
    public string? Keyspace { get; init; }
    /// <summary>
    /// Of <see cref="NodeErrorCode.Compacted"/> from a watch: history up to this is gone; a watch may begin at the next
    /// revision.
    /// </summary>
    public Storage.Engine.Revision? CompactRevision { get; init; }
    /// <summary>Of <see cref="NodeErrorCode.NotColocated"/>: what is apart.</summary>
    public KeysApart? Keys { get; init; }
    /// <summary>Of a read that has waited for key locks in vain: those of its keys that are still locked.</summary>
    public IReadOnlyList<Transactions.KeySpan>? LockedKeys { get; init; }

    /// <summary>None when unknown.</summary>
    public NodeId LeaderNode { get; init; }

    public static NodeError Of(CommandRefusal refusal)
    {
        ArgumentNullException.ThrowIfNull(refusal);
        var code = refusal.Status == CommandStatus.NotColocated
            ? NodeErrorCode.NotColocated : NodeErrorCode.InvalidArgument;
        return new NodeError(code, refusal.Message) { Keys = refusal.Keys };
    }
}

/// <summary>A <see cref="NodeError"/> thrown from a read.</summary>
public sealed class NodeException(NodeError error) : Exception(error.Message)
{
    public NodeError Error { get; } = error;
}
