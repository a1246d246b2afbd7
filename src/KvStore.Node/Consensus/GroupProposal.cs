using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>
/// A group command that is waiting to be proposed. The callback is called once, with the entry's index and the
/// command's result or with an error.
/// </summary>
internal sealed record GroupProposal(GroupCommand Command, MonotonicTime Deadline,
    Action<LogIndex, CommandResult, NodeError?> Completed)
{
    /// <summary>The times of the command's log entry, which are set before the callback is called.</summary>
    public WriteTimes Times { get; set; }

    /// <summary>
    /// Whether the command creates an object whose id is the log index. An entry can contain only one such command.
    /// </summary>
    public bool NamedByIndex =>
        Command.CommandCase is GroupCommand.CommandOneofCase.OpenSession or GroupCommand.CommandOneofCase.CreateRange
        || Command.Migrate is { Begin: not null } or { Abandon: not null };
}
