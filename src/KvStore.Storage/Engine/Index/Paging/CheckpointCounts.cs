namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Numbers a store's checkpoints, so that its page files can determine which replaced index pages a recovery could
/// still need.
/// </summary>
internal sealed class CheckpointCounts
{
    private long _durable;

    /// <summary>The number of the last checkpoint that was started. Only the writer uses it.</summary>
    public long Begun { get; set; }

    /// <summary>The number of the last checkpoint that has completed. Any thread may use it.</summary>
    public long Durable { get => Volatile.Read(ref _durable); set => Volatile.Write(ref _durable, value); }
}
