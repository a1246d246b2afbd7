using Grpc.Core;
using KvStore.Etcd;
using KvStore.Node;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd;

/// <summary>
/// Translates native errors to etcd's codes and texts. The translated exception keeps the native error in a gRPC
/// trailer, so that a node that forwarded the call can decide whether to retry.
/// </summary>
internal static class EtcdErrors
{
    private const string Prefix = "etcdserver: ";

    public static RpcException Translate(NodeError error, RequestContext context) =>
        Translate(error, Errors.ToRpc(error), context);

    /// <summary>Returns the same exception if it is an etcd error already, and null if it is no call's error.</summary>
    public static RpcException? Translate(Exception failure, RequestContext context) => failure switch
    {
        NodeException own => Translate(own.Error, context),
        // A node that serves a relayed call has translated its error already. Released nodes mark this only by the
        // prefix, and a second translation would undo their use of Replace.
        RpcException error when error.Status.Detail.StartsWith(Prefix, StringComparison.Ordinal) => error,
        RpcException error when Errors.Of(error) is { } native => Translate(native, error, context),
        RpcException { StatusCode: StatusCode.DeadlineExceeded } => EtcdError.DeadlineExceeded.ToException(),
        _ => failure as RpcException,
    };

    /// <summary>Returns a chosen etcd error that keeps the native one in its trailer.</summary>
    public static RpcException Replace(NodeError error, EtcdError chosen) =>
        new(chosen.Status, Errors.TrailersOf(error));

    private static RpcException Translate(NodeError native, RpcException error, RequestContext context)
    {
        // With this code, etcd clients repeat a read and resume a watch, until they reach the promoted standby.
        var code = native.Reason == NodeErrorReason.Standby && context.Method.IsRetriedOnStandby
            ? StatusCode.Unavailable : error.StatusCode;
        return new(Find(native, context)?.Status ?? new Status(code, Prefix + native.Message), error.Trailers);
    }

    /// <summary>Returns null if etcd has no equivalent error.</summary>
    public static EtcdError? Find(NodeError error, RequestContext context) =>
        (error.Code, error.Reason) switch
        {
            (_, NodeErrorReason.DuplicateKey) => EtcdError.DuplicateKey,
            (_, NodeErrorReason.KeyNotFound) => EtcdError.KeyNotFound,
            // Only a lease grant can fail with AlreadyExists in the etcd API.
            (_, NodeErrorReason.AlreadyExists) => EtcdError.LeaseExists,
            // Translate this to an error that etcd clients retry. A client that was pointed at this cluster before the
            // migration from etcd had finished then recovers by itself.
            (_, NodeErrorReason.Migrating) => EtcdError.Migrating,
            // etcd has no equivalent error, so the native message with its cause and remedy is kept.
            (_, NodeErrorReason.MemoryFull or NodeErrorReason.Standby or NodeErrorReason.StandbyLoading) => null,
            (NodeErrorCode.Compacted, _) => EtcdError.Compacted,
            (NodeErrorCode.FutureRevision, _) => EtcdError.FutureRevision,
            (NodeErrorCode.LeaseNotFound, _) => EtcdError.LeaseNotFound,
            (NodeErrorCode.Unavailable or NodeErrorCode.NotLeader, _) when error.OutcomeUnknown => EtcdError.TimedOut,
            (NodeErrorCode.QuotaExceeded, _) or (_, NodeErrorReason.DiskFull or NodeErrorReason.LeaseTableFull) =>
                EtcdError.NoSpace,
            (NodeErrorCode.ResourceExhausted, _) => EtcdError.TooManyRequests,
            (NodeErrorCode.Unavailable, NodeErrorReason.Stopping) => EtcdError.Stopped,
            (NodeErrorCode.Unavailable, _) => EtcdError.NoLeader,
            (NodeErrorCode.NotLeader, _) => error.LeaderNode.Value == 0 ? EtcdError.NoLeader : EtcdError.LeaderChanged,
            (NodeErrorCode.EpochNotMatch, _) => EtcdError.LeaderChanged,
            (NodeErrorCode.DeadlineExceeded, _) =>
                HasOwnDeadline(context) ? EtcdError.DeadlineExceeded : EtcdError.TimedOut,
            (NodeErrorCode.PermissionDenied, _) or (_, NodeErrorReason.UnknownUser) => EtcdError.PermissionDenied,
            // This error makes a client sign in again, also if its JWT comes from the etcd that it used before.
            (_, >= NodeErrorReason.TokenMalformed and <= NodeErrorReason.TokenKeyUnknown) => EtcdError.InvalidAuthToken,
            (NodeErrorCode.Unauthenticated, _) => EtcdError.UserNameEmpty,
            (NodeErrorCode.TokenExpired, _) => EtcdError.InvalidAuthToken,
            _ => null,
        };

    private static bool HasOwnDeadline(RequestContext context) =>
        context.Deadline != DateTime.MaxValue || context.Request.Header(DeadlineStage.TimeoutHeader) is not null;
}
