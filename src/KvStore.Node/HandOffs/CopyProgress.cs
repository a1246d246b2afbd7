namespace KvStore.Node.HandOffs;

/// <summary>The progress of a hand-off under the current leader of its source group.</summary>
/// <param name="BytesCopied">The bytes of records that this leader has sent, including history.</param>
/// <param name="BytesTotal">The estimated total size, which is never less than <paramref name="BytesCopied"/>.</param>
/// <param name="IsClosed">Whether the range is closed, so that its callers must wait until the hand-off is
/// decided.</param>
public readonly record struct CopyProgress(long BytesCopied, long BytesTotal, bool IsClosed);
