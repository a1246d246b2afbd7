using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>Why one attempt did not give a result.</summary>
internal sealed record Failure(ErrorCode Code, string Message)
{
    public KvErrorReason Reason { get; init; }
    /// <summary>The attempt's write may have been proposed.</summary>
    public bool OutcomeUnknown { get; init; }
    public TimeSpan RetryAfter { get; init; }
    public RangeDescriptor? Range { get; init; }
    public ulong LeaderNode { get; init; }
    /// <summary>Of <see cref="ErrorCode.NotColocated"/>.</summary>
    public KvBytes Key { get; init; }
    public KvBytes OtherKey { get; init; }
    public Exception? Cause { get; init; }
    /// <summary>Set when the node refuses the caller, which no retry changes.</summary>
    public bool Denied { get; init; } = Code is ErrorCode.PermissionDenied or ErrorCode.Unauthenticated;
    /// <summary>A node of another cluster answered. Another address may still work.</summary>
    public bool IsOtherCluster { get; init; }
    /// <summary>All of the client's endpoints lead to another cluster, and no node of its own answers.</summary>
    public bool IsClusterReplaced { get; init; }
    /// <summary>The node did not propose the batch, because its map has too low a cluster version.</summary>
    public bool IsVersionRefusal => Code == ErrorCode.FailedPrecondition && RetryAfter > TimeSpan.Zero;
    /// <summary>Whether another attempt may succeed. Every retry loop of the SDK uses this decision.</summary>
    public bool IsTransient => !IsFinal && Code is ErrorCode.Unavailable or ErrorCode.NotLeader
        or ErrorCode.EpochNotMatch or ErrorCode.ResourceExhausted or ErrorCode.DeadlineExceeded;
    /// <summary>The client's credentials, endpoints or request are wrong, so every node gives this answer.</summary>
    public bool IsFinal => Denied || IsClusterReplaced || Code == ErrorCode.InvalidArgument;

    /// <summary>An expired token is transient, because the next attempt signs in again.</summary>
    public static Failure From(Error error) =>
        new(error.Code == ErrorCode.TokenExpired ? ErrorCode.Unavailable : error.Code, error.Message)
    {
        Reason = ToPublic(ErrorReasons.Of(error)),
        OutcomeUnknown = error.OutcomeUnknown,
        RetryAfter = TimeSpan.FromMilliseconds(error.RetryAfterMs),
        Range = error is { Range.Keyspace.Length: 0, RangeKeyspace.Length: > 0 }
            ? new RangeDescriptor(error.Range) { Keyspace = error.RangeKeyspace } : error.Range,
        LeaderNode = error.LeaderNode,
        Key = error.Key.Memory,
        OtherKey = error.OtherKey.Memory,
    };

    public static KvErrorReason ToPublic(ErrorReason reason) =>
        Enum.IsDefined((KvErrorReason)reason) ? (KvErrorReason)reason : KvErrorReason.None;
}
