using KvStore.Node.Measures;

namespace KvStore.Node.Transactions;

/// <summary>The keys whose write locks a read must wait for, and how long it may wait.</summary>
/// <param name="Keys">Enumerated only if the group has write locks, and possibly more than once.</param>
/// <param name="TimeLimit">After this time the read fails with <see cref="NodeError.LockedKeys"/>.</param>
public readonly record struct AwaitedKeys(IEnumerable<KeySpan> Keys, TimeSpan TimeLimit)
{
    /// <summary>
    /// Waits for no keys. Reads at a past revision use it, because open transactions cannot change history.
    /// </summary>
    public static AwaitedKeys None => new([], TimeSpan.Zero);

    /// <summary>Records the time that the read spends waiting, or is null.</summary>
    internal CallTrace? Trace { get; init; }
}
