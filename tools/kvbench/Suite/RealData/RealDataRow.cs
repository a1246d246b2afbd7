namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// The loads that <c>tools/bench --real-data</c> measures, in the order of its table. <see cref="Json"/> reuses the
/// node of <see cref="Scan"/>, and <see cref="Random"/> that of <see cref="Backup"/>. The longest row comes last.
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
