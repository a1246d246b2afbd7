using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.Server.Requests;

/// <summary>Converts the results of applied commands to kvstore.v1 messages.</summary>
internal static class CommandResponses
{
    /// <summary>
    /// Returns the error for a result, or null if the command was executed. A failed comparison is not an error.
    /// </summary>
    public static NodeError? ErrorOf(in CommandResult result) => result.Status switch
    {
        CommandStatus.Ok or CommandStatus.Mismatch => null,
        CommandStatus.EpochNotMatch =>
            new NodeError(NodeErrorCode.EpochNotMatch,
                "this group does not hold the range at that epoch; the write was not applied"),
        // The session still exists, so a client must not react by opening a new one.
        CommandStatus.SessionExpired when result.Response is { Length: > 0 } =>
            NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "the result is no longer stored") with
            {
                OutcomeUnknown = true,
            },
        CommandStatus.SessionExpired =>
            new NodeError(NodeErrorCode.SessionExpired,
                "the client session has expired or the result was already acknowledged; if this write was sent before, "
                + "its outcome is unknown")
            {
                OutcomeUnknown = true,
            },
        CommandStatus.NotANumber =>
            new NodeError(NodeErrorCode.FailedPrecondition,
                $"increment: {ExplainFailedIncrement(result.Current.GetValueOrDefault().Value.Span)}; nothing changed"),
        CommandStatus.Fenced =>
            NodeError.OfRefusal(NodeErrorCode.Fenced, result,
                "the fencing token does not belong to the lock's current holder; nothing changed"),
        CommandStatus.LockNotFound =>
            NodeError.OfRefusal(NodeErrorCode.LockNotFound, result,
                "fence: the token was never issued; nothing changed"),
        CommandStatus.FenceUnregistered =>
            new NodeError(NodeErrorCode.Unavailable,
                "the fence is not currently registered with this range's group; nothing changed, so retry the write")
            {
                RetryAfter = TimeSpan.FromMilliseconds(10),
            },
        CommandStatus.KeyLocked =>
            new NodeError(NodeErrorCode.Unavailable,
                "a key is locked by a transaction across ranges; nothing changed, so retry the write")
            {
                RetryAfter = TimeSpan.FromMilliseconds(10),
            },
        CommandStatus.InvalidArgument =>
            NodeError.OfRefusal(NodeErrorCode.InvalidArgument, result,
                "the command is malformed; nothing changed"),
        CommandStatus.LeaseNotFound =>
            NodeError.OfRefusal(NodeErrorCode.LeaseNotFound, result,
                "lease: the lease does not exist, has expired or was revoked; nothing changed"),
        CommandStatus.LeaseExists =>
            new NodeError(NodeErrorCode.FailedPrecondition,
                "lease: a lease with this id already exists; nothing changed")
            {
                Reason = NodeErrorReason.AlreadyExists,
            },
        CommandStatus.ResourceExhausted when result.ReadRefusal()?.Cause == RefusalCode.LeaseClosing =>
            new NodeError(NodeErrorCode.Unavailable, result.DescribeRefusal())
            {
                RetryAfter = TimeSpan.FromMilliseconds(10),
            },
        // The next log entry has room again. With a retry delay, the SDKs would also slow their other calls down.
        CommandStatus.ResourceExhausted when result.ReadRefusal()?.Cause is RefusalCode.EntryResultsTooLarge
            or RefusalCode.EntryUpdatesFull or RefusalCode.EntryIndexWorkFull =>
            NodeError.OfRefusal(NodeErrorCode.ResourceExhausted, result, "the write exceeds a limit of its group"),
        CommandStatus.ResourceExhausted when result.Response is { Length: > 0 } =>
            NodeError.OfRefusal(NodeErrorCode.ResourceExhausted, result, "the group is overloaded") with
            {
                RetryAfter = TimeSpan.FromSeconds(1),
            },
        CommandStatus.ResourceExhausted =>
            new NodeError(NodeErrorCode.ResourceExhausted,
                "the group's leases and their keys have reached LeaseMebibytesMax; nothing changed")
            {
                Reason = NodeErrorReason.LeaseTableFull, RetryAfter = TimeSpan.FromSeconds(1),
            },
        CommandStatus.QuotaExceeded =>
            new NodeError(NodeErrorCode.QuotaExceeded,
                "the write would exceed the keyspace's storage quota; nothing changed. Delete keys, or raise the quota "
                + "with kvctl keyspace quota"),
        CommandStatus.NotColocated =>
            NodeError.OfRefusal(NodeErrorCode.NotColocated, result,
                "the keys are in different colocation units; nothing changed"),
        CommandStatus.FailedPrecondition =>
            NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result,
                "a precondition of the command is not met; nothing changed"),
        CommandStatus.Compacted =>
            NodeError.OfRefusal(NodeErrorCode.Compacted, result, "the revision has been compacted"),
        CommandStatus.FutureRevision =>
            NodeError.OfRefusal(NodeErrorCode.FutureRevision, result, "the revision has not been reached"),
        _ => new NodeError(NodeErrorCode.Internal, $"unknown command status {result.Status}"),
    };

    /// <summary>
    /// Clears the "outcome unknown" flag of a SessionExpired error, because an attempt that finds its session expired
    /// is never applied. Use it only for clients that route and retry their own requests, as every SDK does. Released
    /// SDKs need the cleared flag to open a new session. They track their earlier attempts, and report an unknown
    /// outcome themselves if one of those may have been applied.
    /// </summary>
    public static NodeError ForThisAttempt(NodeError error) =>
        error.Code == NodeErrorCode.SessionExpired ? error with { OutcomeUnknown = false } : error;

    public static OperationResult ToOperationResult(ulong id, OperationKind kind, in CommandResult result)
    {
        var operation = new OperationResult { Id = id };
        var lacksResponse = kind == OperationKind.Transaction && result.Response is null;
        if ((ErrorOf(result) ?? (lacksResponse ? SessionErrors.ReusedWriteId : null)) is { } error)
        {
            operation.Error = Errors.ToProto(ForThisAttempt(error));
            return operation;
        }

        switch (kind)
        {
            case OperationKind.Put: operation.Put = Put(result); break;
            case OperationKind.Delete: operation.Delete = Delete(result); break;
            case OperationKind.CompareAndSwap: operation.CompareAndSwap = CompareAndSwap(result); break;
            case OperationKind.Increment: operation.Increment = Increment(result); break;
            case OperationKind.Transaction: operation.Transaction = Transaction(result); break;
            case OperationKind.Load: operation.Load = Load(result); break;
            default: throw new InvalidOperationException($"{kind} is not a write");
        }

        return operation;
    }

    public static PutResponse Put(in CommandResult result, ResponseHeader? header = null) =>
        new() { Header = header, Revision = result.Revision.Value };

    public static DeleteResponse Delete(in CommandResult result, ResponseHeader? header = null) =>
        new() { Header = header, Revision = result.Revision.Value, Existed = result.Existed };

    public static CompareAndSwapResponse CompareAndSwap(in CommandResult result, ResponseHeader? header = null) => new()
    {
        Header = header,
        Revision = result.Revision.Value,
        Swapped = result.Succeeded,
        Current = result.Current is { } current ? ToProto(current, result.RemainingTtlMilliseconds) : null,
    };

    public static IncrementResponse Increment(in CommandResult result, ResponseHeader? header = null) =>
        new() { Header = header, Revision = result.Revision.Value, Value = result.Sum };

    public static LoadResponse Load(in CommandResult result, ResponseHeader? header = null) =>
        new() { Header = header, Applied = (uint)result.Count };

    public static TransactionResponse Transaction(in CommandResult result, ResponseHeader? header = null)
    {
        var response = TransactionResponse.Parser.ParseFrom(
            result.Response ?? throw new NodeException(SessionErrors.ReusedWriteId));
        response.Header = header;
        response.Revision = result.Revision.Value;
        return response;
    }

    public static KeyValue ToProto(in Storage.Engine.KeyValue value, TtlClock clock) =>
        ToProto(value, clock.RemainingMilliseconds(value));

    public static KeyValue ToProto(in Storage.Engine.KeyValue value, ulong ttlMilliseconds = 0) => new()
    {
        Key = UnsafeByteOperations.UnsafeWrap(value.Key),
        Value = UnsafeByteOperations.UnsafeWrap(value.Value),
        CreateRevision = value.Create.Value,
        ModRevision = value.Modified.Value,
        Version = value.Version,
        Lease = value.Lease,
        TtlMs = ttlMilliseconds,
    };

    private static string ExplainFailedIncrement(ReadOnlySpan<byte> value) => DecimalInteger.TryParse(value, out _)
        ? "the sum would overflow a 64-bit integer"
        : "the value is not a decimal 64-bit integer" + ValueFlaws.Explain(ValueFlaws.OfInteger(value));
}
