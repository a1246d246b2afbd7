namespace KvStore.Client;

/// <summary>
/// A node has refused a transaction because its keys are not in one colocation unit. Applications need not handle it,
/// because the SDK allows every transaction to use any keys.
/// </summary>
public sealed class KvNotColocatedException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvNotColocatedException(string message, KvBytes key, KvBytes otherKey,
        KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null) : base(message, outcome, inner) =>
        (Key, OtherKey) = (key, otherKey);

    /// <summary>
    /// The first key of the transaction that is in a different colocation unit, or the start of an interval that
    /// extends into another unit.
    /// </summary>
    public KvBytes Key { get; }

    /// <summary>
    /// The key with which <see cref="Key"/> is not colocated: either the transaction's first key, or the exclusive end
    /// of the interval that starts at <see cref="Key"/>. An empty end means the end of the keyspace.
    /// </summary>
    public KvBytes OtherKey { get; }

    /// <inheritdoc/>
    public override bool IsTransient => false;
}
