namespace KvStore.Node.Consensus;

/// <summary>
/// Tracks whether this node may serve linearizable reads under a leader lease. It may not if lease reads are disabled,
/// or if it has detected a faulty clock since its start. Thread-safe.
/// </summary>
internal sealed class LeaseReadSwitch(bool leaseReads)
{
    private int _holds = leaseReads ? 1 : 0;

    public bool Holds => Volatile.Read(ref _holds) != 0;

    /// <summary>Disables lease reads. Returns true if they were enabled until this call.</summary>
    public bool GiveUp() => Interlocked.Exchange(ref _holds, 0) != 0;
}
