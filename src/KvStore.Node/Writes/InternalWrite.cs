using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Writes;

/// <summary>A batch of one command that the node itself proposes, and whose outcome goes to a callback.</summary>
internal sealed class InternalWrite(Action<InternalWrite, CommandResult, NodeError?> completed) : WriteBatch
{
    /// <summary>
    /// Runs an idempotent transaction outside any client session. The transaction may use the fields that validation
    /// refuses in a client's request, but it must have no fence, put no value, and be across ranges.
    /// </summary>
    /// <exception cref="NodeException">The transaction has not been applied, or its outcome is unknown.</exception>
    public static Task<CommandResult> RunAsync(WritePath writes, RangeRoute route, Transaction transaction,
        MonotonicTime deadline)
    {
        var batch = new RangeCommands
        {
            Route = new Route { RangeId = route.Range.Value, Epoch = route.Epoch },
            Commands = { new Command { Transaction = transaction } },
        };
        var commands = new ValidatedCommands(batch.ToByteArray(), route, session: default, count: 1)
        {
            AcrossRanges = true, UsesIndexes = true, StoresValues = transaction.IndexRepair is not null,
        };
        return CallTasks.AskAsync(done => writes.Propose(
            new InternalWrite((_, result, error) => done(LogIndex.None, result, error))
            {
                Commands = commands, Deadline = deadline, IsBulk = true,
            }));
    }

    public override void Applied(ReadOnlySpan<CommandResult> results) => completed(this, results[0], null);

    public override void Failed(NodeError error) => completed(this, default, error);
}
