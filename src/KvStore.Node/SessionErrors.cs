using KvStore.Raft;
using KvStore.StateMachine.Sessions;

namespace KvStore.Node;

/// <summary>Distinguishes a client session that has expired from one that was opened in another group.</summary>
public static class SessionErrors
{
    /// <summary>The error for a command to which its session has returned the result of another kind.</summary>
    public static readonly NodeError ReusedWriteId = new(NodeErrorCode.InvalidArgument,
        "write_id: the sequence number was already used for another kind of write; nothing changed. Use a new number");

    /// <summary>
    /// If a write failed because its client session belongs to another group, adds that cause and the remedy to the
    /// error. Other errors are returned unchanged. The error code stays the same, because it makes clients open a new
    /// session. The outcome also stays unknown, because the session's own group may have applied an earlier attempt of
    /// the write before the range moved.
    /// </summary>
    /// <param name="error">The error of a write.</param>
    /// <param name="session">The write's session.</param>
    /// <param name="group">The group that refused the write.</param>
    /// <param name="openWith">Describes the arguments with which the caller opens a suitable session.</param>
    public static NodeError Explain(NodeError error, SessionId session, GroupId group,
        string openWith = "the write's key and keyspace") =>
        error.Code != NodeErrorCode.SessionExpired || session.OpenedBy == group ? error : error with
        {
            Reason = NodeErrorReason.SessionElsewhere,
            Message = $"the client session was opened in group {session.OpenedBy}, but this write belongs to group "
                + $"{group}; this attempt was not applied. Use a session from Kv.OpenSession with {openWith}. If the "
                + "write was also sent before its range moved, the outcome of that attempt is unknown",
        };
}
