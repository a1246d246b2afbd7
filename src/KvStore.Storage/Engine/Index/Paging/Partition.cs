namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The keys in index pages from <see cref="Low"/> up to the next partition. They are stored in a few runs (immutable
/// sequences of sorted pages). A partition is small enough for the writer to rewrite it in one step.
/// </summary>
internal sealed class Partition(byte[] low, Run[] runs)
{
    private volatile Run[]? _runs = runs;
    private long _keys;

    public byte[] Low { get; } = low;

    /// <summary>
    /// The runs, newest first. The array is replaced instead of changed. It is null once the partition has been split
    /// or removed.
    /// </summary>
    public Run[]? Runs { get => _runs; set => _runs = value; }

    /// <summary>
    /// The number of live keys that are stored only in this partition, and not in the <see cref="KeyIndex"/>. A scan
    /// skips the partition if the number is 0. The number must therefore be incremented before a key leaves the
    /// in-memory index, and decremented only after a key has entered it.
    /// </summary>
    public long Keys { get => Volatile.Read(ref _keys); set => Volatile.Write(ref _keys, value); }

    /// <summary>The total size of the keys that <see cref="Keys"/> counts, including their values.</summary>
    public long Bytes { get; set; }
}
