using Grpc.Core;
using KvStore.Etcd;
using KvStore.Node;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>
/// Translates native errors to etcd's codes and texts. The translated exception keeps the native error in a gRPC
/// trailer, so that a node that forwarded the call can decide whether to retry.
/// </summary>
internal static class EtcdErrors
{
    private const string Prefix = "etcdserver: ";

    public static RpcException Translate(NodeError error, ServerCallContext context) =>
        Translate(Errors.ToRpc(error), context);

    /// <summary>Returns the same exception if it is an etcd error already.</summary>
    public static RpcException Translate(RpcException error, ServerCallContext context)
    {
        if (error.Status.Detail.StartsWith(Prefix, StringComparison.Ordinal)) return error;
        if (NativeOf(error) is { } native)
            return new RpcException(
                Find(native, context)?.Status ?? new Status(error.StatusCode, Prefix + native.Message), error.Trailers);
        return error.StatusCode switch
        {
            StatusCode.DeadlineExceeded => EtcdError.DeadlineExceeded.ToException(),
            StatusCode.Unavailable when error.Status.Detail == StreamShutdownBinder.Stopped.Detail =>
                EtcdError.Stopped.ToException(),
            _ => error,
        };
    }

    /// <summary>Returns the native error that an exception carries, or null.</summary>
    public static Error? NativeOf(RpcException error) =>
        error.Trailers.GetValueBytes(Errors.Trailer) is { } bytes ? Error.Parser.ParseFrom(bytes) : null;

    private static EtcdError? Find(Error error, ServerCallContext context) =>
        (error.Code, ErrorReasons.Of(error)) switch
        {
            (_, ErrorReason.DuplicateKey) => EtcdError.DuplicateKey,
            (_, ErrorReason.KeyNotFound) => EtcdError.KeyNotFound,
            // Only a lease grant can fail with AlreadyExists in the etcd API.
            (_, ErrorReason.AlreadyExists) => EtcdError.LeaseExists,
            // Translate this to an error that etcd clients retry. A client that was pointed at this cluster before the
            // migration from etcd had finished then recovers by itself.
            (_, ErrorReason.Migrating) => EtcdError.Migrating,
            // etcd has no equivalent error, so the native message with its cause and remedy is kept.
            (_, ErrorReason.MemoryFull) => null,
            (ErrorCode.Compacted, _) => EtcdError.Compacted,
            (ErrorCode.FutureRevision, _) => EtcdError.FutureRevision,
            (ErrorCode.LeaseNotFound, _) => EtcdError.LeaseNotFound,
            (ErrorCode.Unavailable or ErrorCode.NotLeader, _) when error.OutcomeUnknown => EtcdError.TimedOut,
            (ErrorCode.QuotaExceeded, _) or (_, ErrorReason.DiskFull or ErrorReason.LeaseTableFull) =>
                EtcdError.NoSpace,
            (ErrorCode.ResourceExhausted, _) => EtcdError.TooManyRequests,
            (ErrorCode.Unavailable, ErrorReason.Stopping) => EtcdError.Stopped,
            (ErrorCode.Unavailable, _) => EtcdError.NoLeader,
            (ErrorCode.NotLeader, _) => error.LeaderNode == 0 ? EtcdError.NoLeader : EtcdError.LeaderChanged,
            (ErrorCode.EpochNotMatch, _) => EtcdError.LeaderChanged,
            (ErrorCode.DeadlineExceeded, _) =>
                HasOwnDeadline(context) ? EtcdError.DeadlineExceeded : EtcdError.TimedOut,
            (ErrorCode.PermissionDenied, _) or (_, ErrorReason.UnknownUser) => EtcdError.PermissionDenied,
            (ErrorCode.Unauthenticated, _) => EtcdError.UserNameEmpty,
            (ErrorCode.TokenExpired, _) => EtcdError.InvalidAuthToken,
            _ => null,
        };

    private static bool HasOwnDeadline(ServerCallContext context) =>
        context.Deadline != DateTime.MaxValue || context.GetHttpContext().Request.Headers.ContainsKey("grpc-timeout");
}
