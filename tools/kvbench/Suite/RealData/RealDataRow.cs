namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// The loads that <c>tools/bench --real-data</c> measures, in the order of its table. <see cref="Scan"/> leaves its
/// node to <see cref="Json"/>, and <see cref="Backup"/> to <see cref="Random"/>. The longest row comes last.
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
