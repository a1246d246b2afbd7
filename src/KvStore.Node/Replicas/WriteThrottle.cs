using KvStore.StateMachine;

namespace KvStore.Node.Replicas;

/// <summary>
/// Throttles writes to a range that is being moved, if the copy to the new group cannot keep up with them. Writers may
/// then write only a fraction of the bytes that the copy sends. Thread-safe.
/// </summary>
internal sealed class WriteThrottle(RangeId range)
{
    private long _allowance;

    public RangeId Range => range;

    public bool HasAllowance => Volatile.Read(ref _allowance) > 0;

    public void Allow(long bytes) => Interlocked.Add(ref _allowance, bytes);

    /// <summary>
    /// Charges a write against the allowance, or returns false if the write must wait. One write may exceed the
    /// allowance, and later writes wait until the deficit is repaid.
    /// </summary>
    public bool TryTake(int bytes)
    {
        if (!HasAllowance) return false;
        Interlocked.Add(ref _allowance, -bytes);
        return true;
    }
}
