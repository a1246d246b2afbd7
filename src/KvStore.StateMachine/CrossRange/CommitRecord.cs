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

    /// <summary>The commands that make the parts other than the coordinator's own apply their writes.</summary>
    public IEnumerable<(GroupId Group, GroupCommand Command)> Finishes =>
        state.Participants.Select(other => (new GroupId(other.Group), new GroupCommand { FinishPart = Finish(other) }));

    /// <summary>
    /// Returns the command that commits a part, or null if the commit does not include that part. The ticket identifies
    /// the log entry that prepared the part.
    /// </summary>
    public FinishPart? FindFinish(GroupId group, KeyspaceId index, TicketRecord? ticket) => state.Participants
        .Where(other => other.Group == group.Value && other.IndexId == index.Value && other.Ticket.Equals(ticket))
        .Select(Finish).FirstOrDefault();

    public CommitState Capture() => state;

    private FinishPart Finish(Participant participant) => new()
    {
        Attempt = (Id with { Index = new KeyspaceId(participant.IndexId) }).ToRecord(), Ticket = participant.Ticket,
        Commit = true, Path = state.Path, UnixSecond = state.UnixSecond, IsLong = participant.IsLong,
    };
}
