namespace KvStore.Raft;

/// <summary>How a leader may prove that it still leads when it answers a forwarded read.</summary>
public enum ReadProof
{
    /// <summary>A quorum answers a round that began after the read arrived. This does not rely on clocks.</summary>
    Quorum,

    /// <summary>The leader lease suffices while it holds. Otherwise a quorum is asked.</summary>
    Lease,
}
