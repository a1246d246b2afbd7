namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>A reader's snapshot of a partition's runs and upper bound.</summary>
/// <param name="High">The exclusive end of its keys, or null if it is the last one.</param>
internal readonly record struct PartitionView(Partition Partition, Run[] Runs, byte[]? High)
{
    /// <summary>
    /// Whether the partition's runs are unchanged since this snapshot was taken. If so, none of its keys has been moved
    /// out of memory in the meantime.
    /// </summary>
    public bool IsCurrent
    {
        get
        {
            Volatile.ReadBarrier();
            return Partition.Runs == Runs;
        }
    }

    public bool MayContain(ulong hash)
    {
        foreach (var run in Runs)
            if (run.MayContain(hash)) return true;
        return false;
    }
}
