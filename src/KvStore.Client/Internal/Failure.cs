using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Shared.Errors;

namespace KvStore.Client.Internal;

/// <summary>The reason why one attempt of a call failed.</summary>
internal sealed record Failure(ErrorCode Code, string Message)
{
    /// <summary>
    /// Another node may serve a call on which one has failed, but a call that fails everywhere must not circle until
    /// its deadline.
    /// </summary>
    private const int NodeFaultsMax = 5;

    public KvErrorReason Reason { get; init; }
    /// <summary>Whether the attempt's write may have been proposed, and may therefore still take effect.</summary>
    public bool OutcomeUnknown { get; init; }
    public TimeSpan RetryAfter { get; init; }
    public RangeDescriptor? Range { get; init; }
    public ulong LeaderNode { get; init; }
    /// <summary>For <see cref="ErrorCode.NotColocated"/>, one of the two keys that are not colocated.</summary>
    public KvBytes Key { get; init; }
    public KvBytes OtherKey { get; init; }
    public long? CurrentValue { get; init; }
    public Exception? Cause { get; init; }

    /// <inheritdoc cref="KvException.Reported"/>
    public Error? Reported { get; init; }
    /// <summary>For a timeout, the call's last failure that was not a timeout.</summary>
    public Failure? Earlier { get; init; }
    /// <summary>Whether the cause is a full disk or full memory. That condition lasts until data is deleted.</summary>
    public bool LacksSpace => Reason is KvErrorReason.DiskFull or KvErrorReason.MemoryFull;
    /// <summary>Whether the node is overloaded or enforces a rate limit, so that fewer attempts would help.</summary>
    public bool IsThrottling => Code == ErrorCode.ResourceExhausted && RetryAfter > TimeSpan.Zero && !OutcomeUnknown
        && !LacksSpace && Reason != KvErrorReason.LeaseTableFull && Reported is not { Index.Length: > 0 };
    /// <summary>Whether the call needs a key of which no responsive replica has an intact copy.</summary>
    public bool NeedsLostKey => Code == ErrorCode.Unavailable && !MayBeOfOtherCall && UnreadableKeys.IsLost(Message);
    /// <summary>Whether another call of the same batch may have caused the failure.</summary>
    public bool MayBeOfOtherCall { get; init; }
    /// <summary>Whether authentication or authorization failed. Such a failure is not retried.</summary>
    public bool Denied { get; init; } = Code is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated;
    /// <summary>Whether a node of another cluster answered. Another address may still work.</summary>
    public bool IsOtherCluster { get; init; }
    /// <summary>
    /// Whether all endpoints lead to another cluster, and no node of the client's own cluster answers. For a client
    /// that has no cluster yet, whether the endpoints lead to several unrelated ones.
    /// </summary>
    public bool IsClusterReplaced { get; init; }

    /// <summary>Whether one of the nodes that were asked for the cluster map may still answer.</summary>
    public bool HasSlowNode { get; init; }
    /// <summary>Whether no earlier attempt with the same write id was applied either.</summary>
    public bool ProvesNotApplied =>
        Reported is { } error && RefusalProof.ProvesNotApplied(error.Code, error.Reason);

    /// <summary>Whether a node had an unexpected exception, which this call may or may not have caused.</summary>
    public bool IsNodeFault { get; init; }
    /// <summary>Whether the call has met so many such exceptions that it is probably their cause.</summary>
    public bool KeepsFailingNodes => NodeFaults >= NodeFaultsMax;
    /// <summary>The number of node faults among the attempts that <see cref="After"/> has linked.</summary>
    private int NodeFaults { get; init; }

    /// <summary>Whether another attempt may succeed. Every retry loop of the SDK uses this decision.</summary>
    public bool IsTransient => !IsFinal && !NeedsSmallerRequest && !KeepsFailingNodes
        && Code is ErrorCode.Unavailable or ErrorCode.NotLeader or ErrorCode.EpochNotMatch
            or ErrorCode.ResourceExhausted or ErrorCode.DeadlineExceeded;

    /// <summary>Whether a deletion needs more memory than the node has free, so the caller must split it.</summary>
    private bool NeedsSmallerRequest => Reported is { NeedsSmallerRequest: true };

    /// <summary>The cluster version that would enable the refused feature, or null for any other failure.</summary>
    public uint? RequiredClusterVersion => Reported is { RequiredClusterVersion: > 0 and var version } ? version : null;

    /// <summary>
    /// Whether the client's credentials, endpoints or request are wrong, so that every node would return the same
    /// error.
    /// </summary>
    public bool IsFinal => Denied || IsClusterReplaced || Code == ErrorCode.InvalidArgument;

    /// <summary>
    /// Converts a node's error. An expired token becomes a transient failure, because the next attempt signs in again.
    /// </summary>
    public static Failure From(Error error) =>
        new(error.Code == ErrorCode.TokenExpired ? ErrorCode.Unavailable : error.Code, error.Message)
    {
        Reported = error,
        Reason = ToPublic(error.Reason),
        OutcomeUnknown = error.OutcomeUnknown,
        RetryAfter = TimeSpan.FromMilliseconds(error.RetryAfterMs),
        Range = error is { Range.Keyspace.Length: 0, RangeKeyspace.Length: > 0 }
            ? new RangeDescriptor(error.Range) { Keyspace = error.RangeKeyspace } : error.Range,
        LeaderNode = error.LeaderNode,
        Key = error.Key.Memory,
        OtherKey = error.OtherKey.Memory,
        CurrentValue = error.HasCurrentValue ? error.CurrentValue : null,
    };

    /// <summary>
    /// Returns the failure of each call on a stream that has ended with this one. An internal error does not show which
    /// of the calls has caused it, or how far the others have come.
    /// </summary>
    public Failure OfSharedStream() => Reason != KvErrorReason.InternalError ? this
        : this with { Code = ErrorCode.Unavailable, Reported = null, OutcomeUnknown = true, IsNodeFault = true };

    /// <summary>Adds what the call's earlier attempts have shown.</summary>
    public Failure After(Failure? previous) => (previous?.NodeFaults ?? 0) + (IsNodeFault ? 1 : 0) is > 0 and var faults
        ? WithCause(previous) with { NodeFaults = faults } : WithCause(previous);

    /// <summary>
    /// If this failure is a timeout without a known cause, attaches the previous attempt's failure as its cause.
    /// </summary>
    private Failure WithCause(Failure? previous) =>
        this is { Code: ErrorCode.DeadlineExceeded, Reason: KvErrorReason.None }
        && (previous is { Code: ErrorCode.DeadlineExceeded } ? previous.Earlier : previous) is { } earlier
            ? this with
            {
                Message = $"{Message}; an earlier attempt failed: {earlier.Message}", Reason = earlier.Reason,
                Earlier = earlier,
            }
            : this;

    public static KvErrorReason ToPublic(ErrorReason reason) =>
        Enum.IsDefined((KvErrorReason)reason) ? (KvErrorReason)reason : KvErrorReason.None;
}
