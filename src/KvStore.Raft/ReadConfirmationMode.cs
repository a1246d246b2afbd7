namespace KvStore.Raft;

/// <summary>How a leader may prove that it is still the leader when it answers a forwarded read.</summary>
public enum ReadConfirmationMode
{
    /// <summary>
    /// A quorum acknowledges a heartbeat round that started after the read arrived. This does not rely on clocks.
    /// </summary>
    Quorum,

    /// <summary>A valid leader lease is sufficient. Without one, the leader uses a quorum round.</summary>
    Lease,
}
