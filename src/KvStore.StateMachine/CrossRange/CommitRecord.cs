using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// The coordinator's record of a committed transaction that the other participating groups may not have applied yet.
/// Immutable.
/// </summary>
internal sealed class CommitRecord(CommitState state)
{
    public AttemptId Id { get; } = AttemptId.From(state.Attempt);

    /// <summary>The entry that committed the transaction.</summary>
    public LogIndex Index => new(state.Index);

    /// <summary>The timestamp of all writes of the transaction, in Unix seconds.</summary>
    public ulong Second => state.UnixSecond;

    /// <summary>
    /// The lowest key that the transaction accesses in the coordinator's group. Messages use this key to identify the
    /// transaction.
    /// </summary>
    public ReadOnlyMemory<byte> FirstKey => state.FirstKey.Memory;

    /// <summary>The groups other than the coordinator.</summary>
    public IEnumerable<GroupId> Participants => state.Participants.Select(other => new GroupId(other.Group));

    /// <summary>
    /// Whether the commit includes the part (the group's portion of the transaction) that the given group prepared. The
    /// ticket identifies the log entry that prepared the part.
    /// </summary>
    public bool Names(GroupId group, TicketRecord? ticket) =>
        state.Participants.Any(other => other.Group == group.Value && other.Ticket.Equals(ticket));

    /// <summary>
    /// Builds the command that makes one of the <see cref="Participants"/> apply its prepared writes.
    /// </summary>
    public GroupCommand Finish(GroupId group)
    {
        var participant = state.Participants.First(other => other.Group == group.Value);
        return new GroupCommand
        {
            FinishPart = new FinishPart
            {
                Attempt = state.Attempt, Ticket = participant.Ticket, Commit = true, Path = state.Path,
                UnixSecond = state.UnixSecond, IsLong = participant.IsLong,
            },
        };
    }

    public CommitState Capture() => state;
}
