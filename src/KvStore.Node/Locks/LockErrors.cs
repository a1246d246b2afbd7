using System.Text;
using KvStore.StateMachine.Commands;

namespace KvStore.Node.Locks;

/// <summary>Translates the results of lock commands into errors for the caller.</summary>
internal static class LockErrors
{
    /// <summary>
    /// Returns the error of a request for a lock, or null. If the request reuses the write id of a write to a key, the
    /// session returns that write's result, which has another status, no fencing token or no possible position.
    /// </summary>
    public static NodeError? OfClaim(in CommandResult result, string name) => Of(result, name) switch
    {
        { Code: NodeErrorCode.Internal } => SessionErrors.ReusedWriteId,
        null when result is { IsGranted: true, Token: 0 } or { QueuePosition: < 0 } => SessionErrors.ReusedWriteId,
        var error => error,
    };

    /// <summary>
    /// Returns the error of a command without a client session, or null. Its refusal proves nothing about an attempt
    /// whose answer was lost, because the lock may have been released between the two.
    /// </summary>
    public static NodeError? OfChange(in CommandResult result, string name) => Of(result, name) switch
    {
        { } error when result.HasUnansweredAttempt => error with
        {
            OutcomeUnknown = true,
            Message = error.Message.Replace("nothing changed", "an earlier attempt may have been applied",
                StringComparison.Ordinal),
        },
        var error => error,
    };

    /// <summary>Returns null if the status is Ok.</summary>
    public static NodeError? Of(in CommandResult result, string name) => result.Status switch
    {
        CommandStatus.Ok => null,
        CommandStatus.FailedPrecondition =>
            NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, $"lock '{Shown(name)}' was refused"),
        CommandStatus.InvalidArgument =>
            new NodeError(NodeErrorCode.InvalidArgument,
                $"lock '{Shown(name)}': the name, the value or the sequence number exceeds its limit; nothing changed"),
        CommandStatus.EpochNotMatch =>
            new NodeError(NodeErrorCode.Unavailable,
                $"lock '{Shown(name)}' is moving to another group; nothing changed")
            {
                RetryAfter = TimeSpan.FromMilliseconds(50),
            },
        CommandStatus.Reconciling =>
            new NodeError(NodeErrorCode.Unavailable,
                $"lock '{Shown(name)}': its group was recovered and grants no locks until every other group has "
                + "stopped accepting its old fencing tokens; nothing changed. If this persists, another group has no "
                + "quorum: find it with `kvctl group list`, and start its nodes or run `kvctl cluster recover`")
            {
                RetryAfter = TimeSpan.FromMilliseconds(100),
            },
        CommandStatus.SessionExpired =>
            new NodeError(NodeErrorCode.SessionExpired,
                "the client session has expired, or the result was already acknowledged")
            {
                OutcomeUnknown = true,
            },
        CommandStatus.LeaseNotFound =>
            new NodeError(NodeErrorCode.LeaseNotFound,
                $"lock '{Shown(name)}': the lease does not exist, has expired or was revoked; nothing changed"),
        CommandStatus.Fenced =>
            new NodeError(NodeErrorCode.Fenced,
                $"lock '{Shown(name)}': the token no longer holds the lock; nothing changed"),
        CommandStatus.LockNotFound =>
            new NodeError(NodeErrorCode.LockNotFound,
                $"lock '{Shown(name)}': the token was never issued; nothing changed"),
        CommandStatus.ResourceExhausted =>
            new NodeError(NodeErrorCode.ResourceExhausted,
                $"lock '{Shown(name)}': the limit of waiters for this lock, or the limit of locks, has been reached; "
                + "nothing changed")
            {
                RetryAfter = TimeSpan.FromSeconds(1),
            },
        _ => new NodeError(NodeErrorCode.Internal, $"lock '{Shown(name)}': unknown status {result.Status}"),
    };

    private static string Shown(string name) =>
        Encoding.UTF8.GetByteCount(name) > 64 ? name[..Math.Min(name.Length, 32)] + "…" : name;
}
