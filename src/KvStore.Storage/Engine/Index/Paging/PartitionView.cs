namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>A reader's snapshot of a partition's runs and upper bound.</summary>
/// <param name="High">The exclusive end of its keys, or null if it is the last one.</param>
internal readonly record struct PartitionView(Partition Partition, Run[] Runs, byte[]? High)
{
    /// <summary>Whether the runs are unchanged, and so no key of the partition has left memory meanwhile.</summary>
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
