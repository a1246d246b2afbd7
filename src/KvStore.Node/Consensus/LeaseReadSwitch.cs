namespace KvStore.Node.Consensus;

/// <summary>
/// Tracks whether this node may serve linearizable reads under a leader lease. It may not if lease reads are disabled,
/// or if it has detected a faulty clock since its start. Thread-safe.
/// </summary>
internal sealed class LeaseReadSwitch(bool leaseReads)
{
    private int _faults;

    public bool HasSeenWrongClock => Volatile.Read(ref _faults) != 0;

    public bool Holds => leaseReads && !HasSeenWrongClock;

    /// <summary>Records a faulty clock. Returns true for the first one.</summary>
    public bool ReportWrongClock() => Interlocked.Exchange(ref _faults, 1) == 0;
}
