using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Node.Writes;

/// <summary>
/// Runs the steps that build or repair an index. A step is a transaction that only reads records, and for which apply
/// derives the missing entries. It therefore needs no conditions, and may be repeated.
/// </summary>
internal static class IndexSteps
{
    /// <summary>Runs a step at the leader of the group that owns its records. Any node may call this.</summary>
    /// <exception cref="NodeException">The step may not have run. Unless the code is InvalidArgument, which means that
    /// the step is too large, it can be repeated with the current route.</exception>
    public static async Task<IndexStepResult> RunAsync(GroupCalls calls, GroupId group, IndexStep step,
        MonotonicTime deadline)
    {
        var done = new TaskCompletionSource<CommandResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        calls.Query(group, new RangeCheck { IndexStep = step }, deadline, (_, result, error) =>
        {
            if (error is null) done.SetResult(result);
            else done.SetException(new NodeException(error));
        });
        return Interpret(await done.Task);
    }

    /// <summary>Returns the batch that runs a step.</summary>
    /// <exception cref="NodeException">The step is malformed.</exception>
    public static ValidatedCommands CommandsOf(IndexStep step)
    {
        var gets = step.Keys.Select(key => new TransactionGet { Key = key }).ToList();
        if (step.Limit > 0) gets.Add(new TransactionGet { Key = step.Start, End = step.End, Limit = step.Limit });
        foreach (var get in gets) get.KeysOnly = true;
        var transaction = new Transaction
        {
            AcrossRanges = true, Success = { gets.Select(get => new TransactionOperation { Get = get }) },
        };
        var batch = new RangeCommands { Route = step.Route, Commands = { new Command { Transaction = transaction } } };
        if (CommandValidator.Check(batch.ToByteArray(), CommandLimits.Default, out var commands) is { } refusal)
            throw new NodeException(NodeError.Of(refusal));

        // Add the repair afterwards, because validation refuses it in a client's request.
        transaction.IndexRepair = new IndexRepair { IndexId = step.IndexId, Suspects = { step.Suspects } };
        return commands with { Bytes = batch.ToByteArray(), UsesIndexes = true };
    }

    private static IndexStepResult Interpret(CommandResult result)
    {
        if (result.Status == CommandStatus.Ok)
        {
            var gets = TransactionResponse.Parser.ParseFrom(result.Response).Results.Select(each => each.Get).ToList();
            return new IndexStepResult(gets.Sum(get => get.Kvs.Count),
                gets[^1].More ? ByteString.CopyFrom([.. gets[^1].Kvs[^1].Key.Span, 0]) : null, Failure: null);
        }
        var error = NodeError.OfRefusal(result.Status switch
        {
            CommandStatus.InvalidArgument => NodeErrorCode.InvalidArgument,
            CommandStatus.EpochNotMatch => NodeErrorCode.EpochNotMatch,
            _ => NodeErrorCode.Unavailable,
        }, result, $"the step of the index was not applied ({result.Status})");
        if (error.Reason is not (NodeErrorReason.UniqueViolation or NodeErrorReason.NotIndexable))
            throw new NodeException(error);

        var refusal = result.ReadRefusal()!;
        var cause = refusal.Find(RefusalCode.DuplicateRecords) ?? refusal.Find(refusal.Cause)!;
        var keys = cause.Arguments.Select(argument => argument.Value).OfType<byte[]>().ToList();
        return new IndexStepResult(Records: 0, NextKey: null, new IndexFailure
        {
            Duplicate = error.Reason == NodeErrorReason.UniqueViolation, Message = cause.Message,
            Key = ByteString.CopyFrom(keys[0]), OtherKey = ByteString.CopyFrom(keys.ElementAtOrDefault(1) ?? []),
        });
    }
}
