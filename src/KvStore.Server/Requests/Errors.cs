using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;

namespace KvStore.Server.Requests;

/// <summary>Maps the node's errors to kvstore.v1 errors and gRPC status codes.</summary>
internal static class Errors
{
    /// <summary>The trailer that carries the serialized <see cref="Error"/>.</summary>
    public const string Trailer = "kvstore-error-bin";

    /// <summary>The trailers for calls that exceed their deadline. They are serialized once and shared.</summary>
    public static readonly string
        NotProposed =
            TextOf(new(NodeErrorCode.DeadlineExceeded, "the deadline passed before the request was proposed")),
        MayBeProposed = TextOf(
            new(NodeErrorCode.DeadlineExceeded, "the deadline passed; the write may or may not take effect")
            {
                OutcomeUnknown = true,
            });

    public static Error ToProto(NodeError error)
    {
        var message = ToProtoWithoutValue(error);
        if (error.CurrentValue is { } current) message.CurrentValue = current;
        if (error.Reason == NodeErrorReason.MemoryFull) message.NeedsSmallerRequest = error.NeedsSmallerRequest;
        return message;
    }

    private static Error ToProtoWithoutValue(NodeError error) => new()
    {
        Code = (ErrorCode)error.Code,
        Reason = (ErrorReason)error.Reason,
        Message = MessageOf(error),
        OutcomeUnknown = error.OutcomeUnknown,
        RetryAfterMs = (uint)Math.Clamp(error.RetryAfter.TotalMilliseconds, 0, uint.MaxValue),
        Range = error.Range is { } range ? ToProto(range, error.Keyspace) : null,
        RangeKeyspace = error.Keyspace ?? "",
        RequiredClusterVersion = error.RequiredClusterVersion,
        Index = error.Index ?? "",
        IndexValues = error.IndexValues ?? "",
        LeaderNode = error.LeaderNode.Value,
        Key = error.Keys is { } keys ? UnsafeByteOperations.UnsafeWrap(keys.Key) : ByteString.Empty,
        OtherKey = error.Keys is { } apart ? UnsafeByteOperations.UnsafeWrap(apart.Other) : ByteString.Empty,
    };

    public static Protocol.V1.RangeDescriptor ToProto(StateMachine.Placement.RangeDescriptor range,
        StateMachine.Placement.ClusterMap map)
    {
        var keyspace = map.Find(range.Keyspace);
        var descriptor = ToProto(range, keyspace?.Name);
        if (keyspace is { SpreadPrefixes.Count: > 0 })
            descriptor.SpreadPrefixes.Add(
                keyspace.Sharding.SpreadPrefixesIn(range).Select(UnsafeByteOperations.UnsafeWrap));
        return descriptor;
    }

    private static Protocol.V1.RangeDescriptor ToProto(StateMachine.Placement.RangeDescriptor range,
        string? keyspace) => new()
    {
        RangeId = range.Id.Value,
        Epoch = range.Epoch,
        Group = range.Group.Value,
        KeyspaceId = range.Keyspace.Value,
        Keyspace = keyspace ?? "",
        Start = ByteString.CopyFrom(range.Start.Span),
        End = ByteString.CopyFrom(range.End.Span),
        Sharding = ShardingModes.ToProto(range.Colocation),
    };

    /// <summary>Converts an error that another node or service has returned. The range and keys are omitted.</summary>
    public static NodeError FromProto(Error error) => new((NodeErrorCode)error.Code, error.Message)
    {
        Reason = (NodeErrorReason)error.Reason, OutcomeUnknown = error.OutcomeUnknown,
        LeaderNode = new Raft.NodeId(error.LeaderNode), RetryAfter = TimeSpan.FromMilliseconds(error.RetryAfterMs),
        CurrentValue = error.HasCurrentValue ? error.CurrentValue : null,
        RequiredClusterVersion = error.RequiredClusterVersion,
        NeedsSmallerRequest = error.NeedsSmallerRequest,
        Index = error.Index.Length > 0 ? error.Index : null,
        IndexValues = error.IndexValues.Length > 0 ? error.IndexValues : null,
    };

    /// <summary>The exception keeps the error itself, which <see cref="Of"/> returns within this process.</summary>
    public static RpcException ToRpc(NodeError error) =>
        new(new Status(StatusOf(error.Code), MessageOf(error), new NodeException(error)), TrailersOf(error));

    /// <summary>Returns the error that this node or another one has reported with an exception, or null.</summary>
    public static NodeError? Of(Exception failure) => OwnErrorOf(failure)
        ?? (failure is RpcException remote && remote.Trailers.GetValueBytes(Trailer) is { } details
            ? FromProto(Error.Parser.ParseFrom(details)) : null);

    /// <summary>Returns the error of an exception that has not left this process, or null.</summary>
    public static NodeError? OwnErrorOf(Exception failure) => failure switch
    {
        NodeException own => own.Error,
        RpcException { Status.DebugException: NodeException own } => own.Error,
        _ => null,
    };

    /// <summary>Returns the gRPC status of a failed call, or null for any other exception.</summary>
    public static Status? StatusOf(Exception failure) => failure switch
    {
        NodeException own => new Status(StatusOf(own.Error.Code), MessageOf(own.Error)),
        RpcException remote => remote.Status,
        _ => null,
    };

    public static StatusCode? CodeOf(Exception failure) => StatusOf(failure)?.StatusCode;

    /// <summary>Whether the exception is the error of a call that was served here or by another node.</summary>
    public static bool IsCallError(Exception failure) => failure is NodeException or RpcException;

    public static bool IsCancellation(Exception failure) =>
        failure is OperationCanceledException or RpcException { StatusCode: StatusCode.Cancelled };

    /// <summary>Whether the exception is the error or the cancellation of a call.</summary>
    public static bool EndsCall(Exception failure) => IsCallError(failure) || failure is OperationCanceledException;

    /// <summary>Returns an error that a protocol defines by its status and text, and that has no details.</summary>
    public static Exception WithStatus(StatusCode code, string text) => new RpcException(new Status(code, text));

    public static Metadata TrailersOf(NodeError error) => new() { { Trailer, ToProto(error).ToByteArray() } };

    /// <summary>Returns the trailer's value in its wire encoding, Base64.</summary>
    private static string TextOf(NodeError error) => Convert.ToBase64String(ToProto(error).ToByteArray());

    /// <summary>
    /// Returns the error's message with any remedy appended. The remedy cannot be added where the error is created,
    /// because that text is part of the replicated state.
    /// </summary>
    private static string MessageOf(NodeError error) => error.Code == NodeErrorCode.NotColocated
        ? $"{error.Message}. Allow any keys with the request field across_ranges"
        : error.Message;

    private static StatusCode StatusOf(NodeErrorCode code) => code switch
    {
        NodeErrorCode.InvalidArgument or NodeErrorCode.NotColocated => StatusCode.InvalidArgument,
        NodeErrorCode.EpochNotMatch or NodeErrorCode.FailedPrecondition or NodeErrorCode.Fenced
            or NodeErrorCode.LeaseElsewhere => StatusCode.FailedPrecondition,
        NodeErrorCode.NotLeader or NodeErrorCode.Unavailable => StatusCode.Unavailable,
        NodeErrorCode.ResourceExhausted or NodeErrorCode.QuotaExceeded => StatusCode.ResourceExhausted,
        NodeErrorCode.DeadlineExceeded => StatusCode.DeadlineExceeded,
        NodeErrorCode.SessionExpired => StatusCode.Aborted,
        NodeErrorCode.Compacted or NodeErrorCode.FutureRevision => StatusCode.OutOfRange,
        NodeErrorCode.NotFound or NodeErrorCode.LeaseNotFound or NodeErrorCode.LockNotFound => StatusCode.NotFound,
        NodeErrorCode.PermissionDenied => StatusCode.PermissionDenied,
        NodeErrorCode.Unauthenticated or NodeErrorCode.TokenExpired => StatusCode.Unauthenticated,
        _ => StatusCode.Internal,
    };
}
