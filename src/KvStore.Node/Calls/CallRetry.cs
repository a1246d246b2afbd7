namespace KvStore.Node.Calls;

/// <summary>
/// Specifies how to handle a call whose outcome is unknown, for example because a frame was lost or the leader failed
/// after proposing the command.
/// </summary>
public enum CallRetry
{
    /// <summary>
    /// The call is retried until it is answered or its deadline passes. Use this for idempotent commands.
    /// </summary>
    UntilAnswered,
    /// <summary>
    /// The call fails with <see cref="NodeError.OutcomeUnknown"/>. It is still retried after a definite rejection, for
    /// example if the node is not the leader or its queue is full.
    /// </summary>
    WhenRefused,
}
