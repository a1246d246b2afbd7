using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Node.Time;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.Node.Writes;

/// <summary>
/// Runs the <see cref="IndexSteps"/> for the records that this node leads. A step is a transaction that only reads
/// records, and for which apply derives the missing entries. It therefore needs no conditions, and may be repeated.
/// </summary>
internal sealed class IndexStepServer(ReadPath reads, WritePath writes, TimeSpan timeLimit, ITimeSource time)
{
    /// <summary>Returns a result whose response is an <see cref="IndexStepReply"/>.</summary>
    /// <exception cref="NodeException">The step may not have run.</exception>
    public async ValueTask<CommandResult> ServeAsync(IndexStep step)
    {
        var route = new RangeRoute(new RangeId(step.Route.RangeId), step.Route.Epoch);
        var gets = step.Keys.Select(key => new TransactionGet { Key = key, KeysOnly = true }).ToList();
        ByteString? next = null;
        if (step.Limit > 0)
        {
            // End the interval after the step's records, because the step locks it and waits for its writers.
            next = await reads.ReadRangeAsync(route, ReadConsistency.Stale, TimeSpan.Zero, step,
                static (owned, step) => ValueTask.FromResult(KeyAfter(owned, step)), CancellationToken.None);
            gets.Add(new() { Key = step.Start, End = next ?? step.End, KeysOnly = true, Limit = step.Limit });
        }
        var transaction = new Transaction
        {
            AcrossRanges = true, Success = { gets.Select(get => new TransactionOperation { Get = get }) },
            IndexRepair = new IndexRepair { IndexId = step.IndexId, Suspects = { step.Suspects } },
        };
        await ValueProbe.ReportCorruptionAsync(reads, route, transaction);
        var reply = gets.Count == 0 ? new IndexStepReply()
            : ReplyOf(await InternalWrite.RunAsync(writes, route, transaction, time.Now + timeLimit), next);
        return new CommandResult(CommandStatus.Ok, default) { Response = reply.ToByteArray() };
    }

    private static ByteString? KeyAfter(OwnedRange owned, IndexStep step)
    {
        using var snapshot = owned.Store.Snapshot();
        return snapshot.Scan(step.Start.Memory, step.End.Memory, ScanOrder.Ascending, ScanContent.KeysOnly)
            .Skip((int)step.Limit).Select(found => ByteString.CopyFrom(found.Key.Span)).FirstOrDefault();
    }

    private static IndexStepReply ReplyOf(CommandResult result, ByteString? next)
    {
        if (result.Status != CommandStatus.Ok) return new IndexStepReply { Failure = FailureOf(result) };
        var gets = TransactionResponse.Parser.ParseFrom(result.Response).Results.Select(each => each.Get).ToList();

        // If records have been added to the interval meanwhile, continue after the last one that was read.
        if (gets[^1] is { More: true, Kvs: [.., { Key: var last }] }) next = IndexSteps.Bound([.. last.Span, 0]);
        return new IndexStepReply { Records = gets.Sum(get => get.Kvs.Count), NextKey = next ?? ByteString.Empty };
    }

    private static IndexFailure FailureOf(CommandResult result)
    {
        var error = NodeError.OfRefusal(result.Status switch
        {
            CommandStatus.InvalidArgument => NodeErrorCode.InvalidArgument,
            CommandStatus.EpochNotMatch => NodeErrorCode.EpochNotMatch,
            _ => NodeErrorCode.Unavailable,
        }, result, $"the step of the index was not applied ({result.Status})");
        if (error.Reason is not (NodeErrorReason.UniqueViolation or NodeErrorReason.NotIndexable))
            throw new NodeException(error with { RetryAfter = TimeSpan.FromMilliseconds(50) });

        var refusal = result.ReadRefusal()!;
        var cause = refusal.Find(RefusalCode.DuplicateRecords) ?? refusal.Find(refusal.Cause)!;
        var keys = cause.Arguments.Select(argument => argument.Value).OfType<byte[]>().ToList();
        return new IndexFailure
        {
            Duplicate = error.Reason == NodeErrorReason.UniqueViolation, Message = cause.Message,
            Key = ByteString.CopyFrom(keys[0]), OtherKey = ByteString.CopyFrom(keys.ElementAtOrDefault(1) ?? []),
        };
    }
}
