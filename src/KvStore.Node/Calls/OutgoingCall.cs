using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Calls;

/// <summary>A call of this node that is not yet answered. Only the worker of the calls touches it.</summary>
internal sealed class OutgoingCall(ulong id, GroupId group, GroupCommand? command, MonotonicTime deadline,
    CallRetry retry, Action<LogIndex, CommandResult, NodeError?> completed)
{
    public ulong Id { get; } = id;
    public GroupId Group { get; } = group;
    /// <summary>Null if the call has a <see cref="Check"/> instead.</summary>
    public GroupCommand? Command { get; } = command;
    public RangeCheck? Check { get; init; }
    public MonotonicTime Deadline { get; } = deadline;
    public CallRetry Retry { get; } = retry;
    public Action<LogIndex, CommandResult, NodeError?> Completed { get; } = completed;

    /// <summary>When it is made, or made again.</summary>
    public MonotonicTime Due { get; set; }
    /// <summary>Where it is under way; none: nowhere.</summary>
    public NodeId SentTo { get; set; }
    /// <summary>Who leads, as the last refusal said; none: look it up.</summary>
    public NodeId Hint { get; set; }
    public int Attempts { get; set; }
    /// <summary>Some attempt may have been proposed.</summary>
    public bool MayBeProposed { get; set; }
    /// <summary>An attempt was never answered, so that a refusal of a later one does not speak for all.</summary>
    public bool HasLostAttempt { get; set; }
    /// <summary>From then on it is not kept waiting for a leader.</summary>
    public MonotonicTime PatientUntil { get; set; } = new(long.MaxValue);
    /// <summary>The newest refusal, told when the deadline passes.</summary>
    public NodeError? LastError { get; set; }
}
