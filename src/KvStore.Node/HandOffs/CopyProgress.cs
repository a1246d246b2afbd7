namespace KvStore.Node.HandOffs;

/// <summary>The progress of a hand-off under the current leader of its source group.</summary>
/// <param name="BytesCopied">The bytes of records that this leader has sent, including history.</param>
/// <param name="BytesTotal">An estimate that is never less than <paramref name="BytesCopied"/>.</param>
/// <param name="IsClosed">Whether the range's callers are waiting for the outcome.</param>
public readonly record struct CopyProgress(long BytesCopied, long BytesTotal, bool IsClosed);
