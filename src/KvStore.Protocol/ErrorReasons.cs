using KvStore.Protocol.V1;

namespace KvStore.Protocol;

/// <summary>
/// Reads the reason of an error. Nodes of release 0.3.0 and earlier send no reason, so it is derived from their error
/// message. The strings below are the messages of those releases, and must not be updated when the wording changes.
/// </summary>
internal static class ErrorReasons
{
    private static readonly (ErrorCode Code, string Text, ErrorReason Reason)[] ReleasedErrors =
    [
        (ErrorCode.InvalidArgument, "is written twice in one branch", ErrorReason.DuplicateKey),
        (ErrorCode.FailedPrecondition, "put: there is no key", ErrorReason.KeyNotFound),
        (ErrorCode.FailedPrecondition, " already exists", ErrorReason.AlreadyExists),
        (ErrorCode.FailedPrecondition, "already has users", ErrorReason.AlreadyExists),
        (ErrorCode.FailedPrecondition, "closed while it is migrated from etcd", ErrorReason.Migrating),
        (ErrorCode.Unavailable, "closed while it is migrated from etcd", ErrorReason.Migrating),
        (ErrorCode.Unavailable, "node is stopping", ErrorReason.Stopping),
        (ErrorCode.Unavailable, "node has stopped", ErrorReason.Stopping),
        (ErrorCode.ResourceExhausted, " is nearly full", ErrorReason.DiskFull),
        (ErrorCode.ResourceExhausted, " is full", ErrorReason.LeaseTableFull),
        (ErrorCode.ResourceExhausted, "reached LeaseMebibytesMax", ErrorReason.LeaseTableFull),
        (ErrorCode.Unauthenticated, "is not a user of this cluster", ErrorReason.UnknownUser),
    ];

    private static readonly (string Text, ErrorReason Reason)[] ReleasedStates =
    [
        ("node is stopping", ErrorReason.Stopping),
        ("node has stopped", ErrorReason.Stopping),
        ("disk is nearly full", ErrorReason.DiskFull),
        ("was wiped", ErrorReason.NodeWiped),
        ("was removed from the cluster", ErrorReason.NodeRemoved),
    ];

    public static ErrorReason Of(Error error) => error switch
    {
        // Nodes of release 0.4.0 and earlier mark this refusal only with a retry delay.
        { Code: ErrorCode.FailedPrecondition, RetryAfterMs: > 0, Reason: <= ErrorReason.Other } =>
            ErrorReason.ClusterVersionTooLow,
        { Reason: ErrorReason.Unspecified } => Array.Find(ReleasedErrors,
            known => known.Code == error.Code && error.Message.Contains(known.Text, StringComparison.Ordinal)).Reason,
        _ => error.Reason,
    };

    /// <summary>Nodes of release 0.5.0 and earlier mark this refusal only by omitting the retry delay.</summary>
    public static bool NeedsSmallerRequest(Error error) => error.HasNeedsSmallerRequest ? error.NeedsSmallerRequest
        : error is { Code: ErrorCode.ResourceExhausted, Reason: ErrorReason.MemoryFull, RetryAfterMs: 0 };

    /// <summary>
    /// Nodes of release 0.7.0 and earlier report an unexpected exception as the status UNKNOWN with one of these texts.
    /// A proxy's HTTP error has the same status, but another text.
    /// </summary>
    public static bool IsReleasedInternalError(string detail) =>
        detail is "Exception was thrown by handler." or "the node that served the call has failed; see its log";

    /// <summary>Returns why the node is not ready.</summary>
    public static ErrorReason Of(StatusResponse status) => status.NotReadyCause != ErrorReason.Unspecified
        ? status.NotReadyCause
        : Array.Find(ReleasedStates,
            known => status.NotReadyReason.Contains(known.Text, StringComparison.Ordinal)).Reason;
}
