namespace KvStore.Bench.Suite.Large;

/// <summary>The loads that <c>tools/bench --large</c> measures, in the order of its table.</summary>
internal enum LargeRow
{
    Memory,
    Keys,
    Restart,
    Reclaim,
    Cpu,
    Bulk,
}
