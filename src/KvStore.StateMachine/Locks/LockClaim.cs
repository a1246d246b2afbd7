namespace KvStore.StateMachine.Locks;

/// <summary>
/// A lease that holds a lock or waits for it, together with the value that an election publishes for it.
/// </summary>
internal sealed class LockClaim(ulong lease, ReadOnlyMemory<byte> value)
{
    /// <summary>
    /// The bytes that a claim counts in addition to its value. This must never change, because all replicas must reach
    /// the table's size limit at the same entry.
    /// </summary>
    public const long ClaimBytes = 128;

    public ulong Lease { get; } = lease;
    public ReadOnlyMemory<byte> Value { get; set; } = value;
    public long Bytes => ClaimBytes + Value.Length;
}
