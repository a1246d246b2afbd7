namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// The loads that <c>tools/bench --real-data</c> measures, in the order of its table. <see cref="Json"/> reuses the
/// node that <see cref="Scan"/> filled, and <see cref="Random"/> reuses the node that <see cref="Backup"/> filled. The
/// slowest row comes last.
/// </summary>
internal enum RealDataRow
{
    Scan,
    Json,
    Backup,
    Random,
    Restore,
    Lists,
    Api,
    Ycsb,
    Puts,
    Cpu,
    Cache,
}
