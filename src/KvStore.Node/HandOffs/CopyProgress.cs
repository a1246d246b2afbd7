namespace KvStore.Node.HandOffs;

/// <summary>How far the current leader of a source group has come with a hand-off.</summary>
/// <param name="BytesCopied">The bytes of records that this leader has sent, including history.</param>
/// <param name="BytesTotal">An estimate that is never less than <paramref name="BytesCopied"/>.</param>
/// <param name="IsClosed">Whether the range's callers are waiting for the outcome.</param>
public readonly record struct CopyProgress(long BytesCopied, long BytesTotal, bool IsClosed);
