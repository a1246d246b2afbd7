using Grpc.Core;
using KvStore.Etcd;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>
/// Translates native errors to etcd's codes and texts. The native error stays in its trailer, where a relaying node
/// reads whether it may retry.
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
            StatusCode.Unavailable when IsStop(error.Status.Detail) => EtcdError.Stopped.ToException(),
            _ => error,
        };
    }

    /// <summary>Returns the native error that an exception carries, or null.</summary>
    public static Error? NativeOf(RpcException error) =>
        error.Trailers.GetValueBytes(Errors.Trailer) is { } bytes ? Error.Parser.ParseFrom(bytes) : null;

    /// <summary>Some native codes cover several etcd errors, which only the message distinguishes.</summary>
    private static EtcdError? Find(Error error, ServerCallContext context) => error.Code switch
    {
        ErrorCode.InvalidArgument when Says(error, "is written twice in one branch") => EtcdError.DuplicateKey,
        ErrorCode.FailedPrecondition when Says(error, "put: there is no key") => EtcdError.KeyNotFound,
        ErrorCode.FailedPrecondition when Says(error, "this id already exists") => EtcdError.LeaseExists,
        // Clients retry this code, so one that is switched too early resumes after the cut-over.
        _ when Says(error, "closed while it is migrated from etcd") => EtcdError.Migrating,
        ErrorCode.Compacted => EtcdError.Compacted,
        ErrorCode.FutureRevision => EtcdError.FutureRevision,
        ErrorCode.LeaseNotFound => EtcdError.LeaseNotFound,
        ErrorCode.QuotaExceeded => EtcdError.NoSpace,
        ErrorCode.ResourceExhausted =>
            Says(error, " is nearly full") || Says(error, " is full") || Says(error, "reached LeaseMebibytesMax")
                ? EtcdError.NoSpace : EtcdError.TooManyRequests,
        ErrorCode.Unavailable or ErrorCode.NotLeader when error.OutcomeUnknown => EtcdError.TimedOut,
        ErrorCode.Unavailable when IsStop(error.Message) => EtcdError.Stopped,
        ErrorCode.Unavailable => EtcdError.NoLeader,
        ErrorCode.NotLeader => error.LeaderNode == 0 ? EtcdError.NoLeader : EtcdError.LeaderChanged,
        ErrorCode.EpochNotMatch => EtcdError.LeaderChanged,
        ErrorCode.DeadlineExceeded => HasOwnDeadline(context) ? EtcdError.DeadlineExceeded : EtcdError.TimedOut,
        ErrorCode.PermissionDenied => EtcdError.PermissionDenied,
        ErrorCode.Unauthenticated =>
            Says(error, "is not a user of this cluster") ? EtcdError.PermissionDenied : EtcdError.UserNameEmpty,
        ErrorCode.TokenExpired => EtcdError.InvalidAuthToken,
        _ => null,
    };

    private static bool HasOwnDeadline(ServerCallContext context) =>
        context.Deadline != DateTime.MaxValue || context.GetHttpContext().Request.Headers.ContainsKey("grpc-timeout");

    private static bool Says(Error error, string text) => error.Message.Contains(text, StringComparison.Ordinal);

    private static bool IsStop(string message) =>
        message.Contains("node is stopping", StringComparison.Ordinal)
        || message.Contains("node has stopped", StringComparison.Ordinal);
}
