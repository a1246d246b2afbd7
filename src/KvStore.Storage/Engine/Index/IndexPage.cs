namespace KvStore.Storage.Engine.Index;

/// <summary>
/// A buffer for the versions and keys that a reader copies out of the index. It holds as many entries as one leaf.
/// </summary>
internal sealed class IndexPage
{
    /// <summary>
    /// The initial size of the key buffer, and the largest size that is kept for reuse. Only the long keys of etcd
    /// keyspaces make the buffer grow beyond <see cref="KeptBytesMax"/>.
    /// </summary>
    private const int FirstBytes = Leaf.Capacity * 16, KeptBytesMax = 1 << 20;

    private readonly VersionSlot[] _versions = new VersionSlot[Leaf.Capacity];
    private readonly int[] _ends = new int[Leaf.Capacity];
    private byte[] _keys = new byte[FirstBytes];

    /// <summary>A read in key order also returns the tombstones after this revision. By default, none.</summary>
    public ulong TombstonesAfter { get; set; } = ulong.MaxValue;

    public int Count { get; private set; }
    public bool IsFull => Count == Leaf.Capacity;
    public int BufferBytes => _keys.Length;

    public ref readonly VersionSlot this[int i] => ref _versions[i];
    public ReadOnlySpan<byte> Key(int i) => _keys.AsSpan(StartOf(i).._ends[i]);

    /// <summary>Whether a read in key order returns this version.</summary>
    public bool Takes(in VersionSlot version) => !version.IsTombstone || version.Modified > TombstonesAfter;

    /// <summary>
    /// Removes all entries. An oversized buffer is released, because threads and watches keep their pages indefinitely.
    /// </summary>
    public void Clear()
    {
        Count = 0;
        if (_keys.Length > KeptBytesMax) _keys = new byte[FirstBytes];
    }

    public void Add(in VersionSlot version, ReadOnlySpan<byte> key)
    {
        int start = StartOf(Count);
        if (start + key.Length > _keys.Length) Array.Resize(ref _keys, Math.Max(_keys.Length * 2, start + key.Length));
        key.CopyTo(_keys.AsSpan(start));
        _versions[Count] = version;
        _ends[Count++] = start + key.Length;
    }

    private int StartOf(int i) => i == 0 ? 0 : _ends[i - 1];
}
