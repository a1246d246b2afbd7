namespace KvStore.Backup;

/// <summary>The result of comparing a standby with its primary.</summary>
/// <param name="Time">Both clusters were compared with all writes before this time.</param>
/// <param name="Keys">The number of keys that either cluster has.</param>
/// <param name="Differences">The number of keys and definitions that differ.</param>
/// <param name="Examples">The first 20 differences.</param>
public sealed record KvStandbyComparison(DateTimeOffset Time, long Keys, long Differences,
    IReadOnlyList<KvStandbyDifference> Examples);
