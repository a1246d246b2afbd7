namespace KvStore.Client.Transactions;

/// <summary>The result of an atomic update.</summary>
/// <param name="Key">The updated key. For a numbered put, it is the new key of the last value.</param>
/// <param name="Value">The value after the update. For a numbered put, it is the counter's value.</param>
/// <param name="Number">The integer in <paramref name="Value"/>, or 0 after a patch.</param>
/// <param name="Changed">Whether the update has created the key or changed its value.</param>
public sealed record KvUpdateResult(KvBytes Key, KvBytes Value, long Number, bool Changed) : KvOperationResult
{
    /// <summary>
    /// The revision of an update that ran alone, or the range's current revision if it wrote nothing. It is 0 in a
    /// transaction, which has <see cref="KvTransactionResult.Revision"/>.
    /// </summary>
    public ulong Revision { get; init; }
}
