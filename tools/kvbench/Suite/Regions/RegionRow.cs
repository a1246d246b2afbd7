namespace KvStore.Bench.Suite.Regions;

/// <summary>The loads that <c>tools/bench --regions</c> measures, in the order of its table.</summary>
internal enum RegionRow
{
    Budgets,
    Puts,
    Bulk,
    Jitter,
    Loss,
}
