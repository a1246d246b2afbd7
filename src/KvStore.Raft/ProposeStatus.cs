namespace KvStore.Raft;

/// <summary>
/// Whether the leader accepted a proposal. Any status other than <see cref="Accepted"/> guarantees that the proposal
/// was not appended.
/// </summary>
public enum ProposeStatus
{
    Accepted,
    NotLeader,
    /// <summary>The limit on uncommitted bytes has been reached.</summary>
    Overloaded,
    /// <summary>Leadership is being transferred.</summary>
    Transferring,
    /// <summary>
    /// The configuration change is invalid, or the previous change or the first entry of the term is not yet committed.
    /// Only ProposeConfigurationChange returns this status.
    /// </summary>
    ConfigurationChangeRefused,
}
