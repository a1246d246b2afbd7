namespace KvStore.Storage.Engine.Caching;

/// <summary>
/// A pointer to a cached record in native memory. The record follows a header of 16 bytes, which does not repeat the
/// revision and sub-revision that the record already contains.
/// </summary>
internal readonly unsafe struct CacheEntry(byte* start)
{
    /// <summary>The offsets of the header's fields. The range incarnation comes first.</summary>
    private const int StoreAt = 8, LengthAt = 12, UsesAt = 15, HeaderBytes = 16;
    /// <summary>The length takes three bytes.</summary>
    private const int LengthMask = (1 << 24) - 1;

    public byte* Start => start;
    public bool IsNull => start == null;

    /// <summary>The size of the entry, including its header and padding.</summary>
    public int Bytes => BytesFor(Record.Length);

    public CacheKey Key =>
        new(*(uint*)(start + StoreAt), StoredRecord.IdIn(new RangeIncarnation(*(ulong*)start), Record));

    public ReadOnlySpan<byte> Record => new(start + HeaderBytes, *(int*)(start + LengthAt) & LengthMask);

    /// <summary>The number of recent reads, which protect the entry from eviction.</summary>
    public ref byte Uses => ref start[UsesAt];

    public static int BytesFor(int recordBytes) => (HeaderBytes + recordBytes + sizeof(ulong) - 1) & -sizeof(ulong);

    /// <summary>Fills the entry, and sets <see cref="Uses"/> to 0.</summary>
    public void Write(in CacheKey key, ReadOnlySpan<byte> record)
    {
        *(ulong*)start = key.Id.Incarnation.Value;
        *(uint*)(start + StoreAt) = key.Store;
        *(int*)(start + LengthAt) = record.Length;
        record.CopyTo(new Span<byte>(start + HeaderBytes, record.Length));
    }
}
