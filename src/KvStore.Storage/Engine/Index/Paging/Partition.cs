namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The paged keys from <see cref="Low"/> up to the next partition, in a few runs. A partition is small enough to be
/// rewritten in one step of the writer.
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
    /// The number of existing keys that are only in this partition, and not in the <see cref="KeyIndex"/>. A scan skips
    /// the runs if it is 0, so it is raised before a key leaves that index, and lowered after a key has entered it.
    /// </summary>
    public long Keys { get => Volatile.Read(ref _keys); set => Volatile.Write(ref _keys, value); }

    /// <summary>The size of those keys and their values.</summary>
    public long Bytes { get; set; }
}
