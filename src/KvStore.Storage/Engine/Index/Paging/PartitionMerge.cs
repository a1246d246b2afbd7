namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Adds a sorted batch of keys to one partition of the paged index, as in a size-tiered LSM tree. The partition
/// consists of runs (immutable sequences of sorted pages). The batch is merged with them from newest to oldest, until
/// the next run is more than three times as large as the data merged so far. A partition therefore has about four runs,
/// and under random writes a key is rewritten about ten times. A merge that includes the oldest run also splits the
/// partition if it has grown too large.
/// </summary>
internal sealed class PartitionMerge
{
    private const int SizeRatio = 3;

    private readonly RunMerge _merge = new();
    private readonly RunWriter _output = new();

    public RunWriter Batch { get; } = new();

    /// <summary>The number of entries that the last merge has written.</summary>
    public int Written { get; private set; }

    /// <summary>Writes the new runs, which <see cref="PagedKeys.Replace"/> then puts in place.</summary>
    /// <returns>The partitions that replace this one, or null if the file cannot be written.</returns>
    public List<Partition>? TryWrite(PagedKeys paged, PartitionView view, MergeKind kind)
    {
        var (runs, budget, bounds) = (view.Runs, paged.Budget, paged.Bounds);
        int pages = Batch.Pages + runs.Sum(run => run.Pages);
        int merged = kind == MergeKind.Whole || pages > 2 * budget.PartitionPages ? runs.Length : SmallRuns(runs);
        bool isWhole = merged == runs.Length, dropsTombstones = isWhole && kind != MergeKind.Unordered;
        int splitBytes = isWhole && pages > budget.PartitionPages
            ? budget.PartitionPages / 2 * budget.PageBytes - budget.PageBytes / 4 : int.MaxValue;
        var (pieces, low) = (new List<Partition>(), view.Partition.Low);
        Written = 0;
        _output.Clear(budget.PageBytes);
        _merge.Open(runs.AsSpan(0, merged), Batch);
        while (_merge.MoveNext())
        {
            if ((dropsTombstones && _merge.IsTombstone) || (isWhole && !bounds.Contains(_merge.Key))) continue;
            if (_output.Bytes >= splitBytes)
            {
                byte[] next = _output.SeparatorBefore(_merge.Key).ToArray();
                if (!TryFinish(paged.File, low, [], pieces)) return null;
                low = next;
            }
            _output.Add(_merge.Key, _merge.State);
        }
        return TryFinish(paged.File, low, runs.AsSpan(merged), pieces) ? pieces : null;
    }

    /// <summary>Sets <see cref="Partition.Keys"/> and <see cref="Partition.Bytes"/> by reading the partition.</summary>
    public void Recount(Partition partition, KeyBounds bounds, IndexTables resident)
    {
        long keys = 0, bytes = 0;
        _merge.Open(partition.Runs);
        while (_merge.MoveNext())
        {
            var key = _merge.Key;
            if (_merge.IsTombstone || !bounds.Contains(key) || resident.Find(key, KeyHash.Of(key)) != 0) continue;
            keys++;
            bytes += key.Length + PagedVersionCodec.Read(_merge.State).ValueLength;
        }
        (partition.Keys, partition.Bytes) = (keys, bytes);
    }

    private int SmallRuns(Run[] runs)
    {
        int count = 0;
        for (long gathered = Batch.Entries; count < runs.Length; gathered += runs[count++].Location.Entries)
            if (runs[count].Location.Entries > SizeRatio * gathered) break;
        return count;
    }

    /// <summary>
    /// Stores the output as the newest run of a new partition, and adds that partition to <paramref name="pieces"/>. A
    /// failure releases the earlier pieces.
    /// </summary>
    private bool TryFinish(PageFile file, byte[] low, ReadOnlySpan<Run> older, List<Partition> pieces)
    {
        if (_output.Entries == 0) pieces.Add(new Partition(low, [.. older]));
        else if (file.TryWrite(_output) is { } run)
            pieces.Add(new Partition(low, [run, .. older]) { Keys = _output.Entries });
        else
        {
            foreach (var piece in pieces) file.Release(piece.Runs![0]);
            return false;
        }
        Written += _output.Entries;
        _output.Clear(file.PageBytes);
        return true;
    }
}
