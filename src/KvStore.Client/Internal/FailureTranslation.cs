using System.Text;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;

namespace KvStore.Client.Internal;

/// <summary>Converts failures to the exceptions of the public API.</summary>
internal static class FailureTranslation
{
    private const int KeyShownMax = 64;

    /// <summary>Creates the exception for an operation that has failed and cannot be retried.</summary>
    public static KvException ToException(Operation operation, Failure failure)
    {
        // Only a node that gives the reason of an internal error has determined its outcome.
        var isUnexplained = failure is { Code: ErrorCode.Internal, Reason: not KvErrorReason.InternalError };
        var unknown = operation.IsWrite
            && (failure.OutcomeUnknown || isUnexplained || (operation.MayBeApplied && !failure.ProvesNotApplied));
        var message = Describe(operation, failure.Message);
        if (unknown && (failure.Code == ErrorCode.Internal || failure.IsNodeFault))
            message += "; the write may or may not have taken effect";
        else if (unknown && !failure.OutcomeUnknown) message += "; an earlier attempt may have taken effect";
        return ToException(failure, message, unknown ? KvOutcome.Unknown : KvOutcome.NotApplied);
    }

    public static KvException ToException(Failure failure, string message, KvOutcome outcome)
    {
        var exception = Classify(failure, message, outcome);
        exception.Reported = failure.Reported;
        return exception;
    }

    private static KvException Classify(Failure failure, string message, KvOutcome outcome)
    {
        var (cause, reason) = (failure.Cause, failure.Reason);
        if (failure.Denied) return new KvPermissionDeniedException(message, outcome, cause) { Reason = reason };
        if (failure.IsClusterReplaced) return new KvPreconditionFailedException(message, outcome, cause);
        return failure.Code switch
        {
            ErrorCode.InvalidArgument => new KvInvalidArgumentException(message, outcome, cause) { Reason = reason },
            ErrorCode.ResourceExhausted =>
                new KvResourceExhaustedException(message, outcome, cause) { Reason = reason },
            ErrorCode.DeadlineExceeded => new KvTimeoutException(message, outcome, cause) { Reason = reason },
            ErrorCode.Unavailable or ErrorCode.NotLeader or ErrorCode.EpochNotMatch or ErrorCode.TokenExpired =>
                new KvUnavailableException(message, outcome, cause) { Reason = reason },
            ErrorCode.SessionExpired => new KvSessionExpiredException(message, outcome, cause),
            ErrorCode.Compacted => new KvCompactedException(message, outcome, cause),
            ErrorCode.FailedPrecondition => new KvPreconditionFailedException(message, outcome, cause)
            {
                Reason = reason, CurrentValue = failure.CurrentValue,
                Index = failure.Reported is { Index: not "" and var index } ? index : null,
                IndexValues = failure.Reported is { IndexValues: not "" and var values } ? values : null,
            },
            ErrorCode.FutureRevision => new KvFutureRevisionException(message, outcome, cause),
            ErrorCode.NotFound => new KvNotFoundException(message, outcome, cause) { Reason = reason },
            ErrorCode.QuotaExceeded => new KvQuotaExceededException(message, outcome, cause),
            ErrorCode.Fenced => new KvFencedException(message, outcome, cause),
            ErrorCode.LeaseNotFound => new KvLeaseNotFoundException(message, outcome, cause),
            ErrorCode.LockNotFound => new KvLockNotFoundException(message, outcome, cause),
            ErrorCode.LeaseElsewhere => new KvPreconditionFailedException(message, outcome, cause),
            ErrorCode.NotColocated =>
                new KvNotColocatedException(message, failure.Key, failure.OtherKey, outcome, cause),
            _ => new KvInternalException(message, outcome, cause) { Reason = reason },
        };
    }

    /// <summary>Creates the exception for an operation whose deadline has passed.</summary>
    public static KvException Expired(Operation operation, TimeoutPhase phase)
    {
        var outcome = operation.IsWrite && (operation.MayBeApplied || phase == TimeoutPhase.Sent)
            ? KvOutcome.Unknown : KvOutcome.NotApplied;
        var timeout = Seconds(operation.Timeout);
        var message = new StringBuilder(Name(operation)).Append(phase == TimeoutPhase.Queued && operation.Attempts == 0
            ? $": not sent within {timeout}, because too many calls of this client are waiting; start fewer at once"
            : $": no answer within {timeout}");
        if (outcome == KvOutcome.Unknown) message.Append("; the write may or may not have taken effect");
        if (operation.LastFailure is not { } last) return new KvTimeoutException(message.ToString(), outcome);
        message.Append("; last error: ").Append(last.Message);
        var code = phase == TimeoutPhase.Sent ? ErrorCode.DeadlineExceeded
            : last.IsTransient ? last.Code : ErrorCode.Unavailable;
        var failure = new Failure(code, last.Message)
        {
            Reason = last.Reason, Cause = last.Cause, Reported = code == last.Code ? last.Reported : null,
        };
        return ToException(failure, message.ToString(), outcome);
    }

    public static string Show(ReadOnlySpan<byte> key)
    {
        var shown = key.Length > KeyShownMax ? key[..KeyShownMax] : key;
        foreach (var b in shown)
            if (b is < 0x20 or >= 0x7F)
                return $"0x{Convert.ToHexStringLower(shown)}{(shown.Length < key.Length ? "…" : "")}";
        return $"'{Encoding.ASCII.GetString(shown)}{(shown.Length < key.Length ? "…" : "")}'";
    }

    public static string Seconds(TimeSpan time) =>
        string.Create(System.Globalization.CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.###} s");

    /// <summary>A single update is sent as a transaction, whose structure means nothing to the caller.</summary>
    private static string Describe(Operation operation, string error)
    {
        const string path = "success[0].";
        if (!IsSingleUpdate(operation) || error.IndexOf(path, StringComparison.Ordinal) is not (>= 0 and var start))
            return $"{Name(operation)}: {error}";
        var cause = error[(start + path.Length)..];
        return cause.StartsWith("update of ", StringComparison.Ordinal) ? cause : $"{Name(operation)}: {cause}";
    }

    private static bool IsSingleUpdate(Operation operation)
    {
        try
        {
            return operation.Kind == OperationKind.Transaction
                && TransactionRequest.Parser.ParseFrom(operation.Value.Span)
                    is { Compares: [], Success: [{ Put.Update: not null }], Failure: [] };
        }
        // The client has serialized the transaction itself, so it can only be nested too deeply for the parser.
        catch (InvalidProtocolBufferException)
        {
            return false;
        }
    }

    private static string Name(Operation operation)
    {
        var verb = operation.Kind switch
        {
            OperationKind.Get => "get",
            OperationKind.Put => "put",
            OperationKind.Delete => "delete",
            OperationKind.CompareAndSwap => "compare-and-swap",
            OperationKind.Transaction => IsSingleUpdate(operation) ? "update of" : "transaction at",
            OperationKind.Load => "load from",
            _ => "increment",
        };
        return $"{verb} {Show(operation.Key.Span)}";
    }
}

/// <summary>The state of an operation when its deadline passed.</summary>
internal enum TimeoutPhase
{
    /// <summary>The operation was waiting for its first attempt or for a retry.</summary>
    Waiting,
    /// <summary>The operation was waiting for a place among the attempts in flight.</summary>
    Queued,
    /// <summary>An attempt was in flight and may have reached its node.</summary>
    Sent,
}
