using KvStore.Client;

namespace KvStore.Backup.Files;

/// <summary>
/// The placement policy of a keyspace in a backup. The type is persisted, so fields may only be added.
/// </summary>
/// <param name="LeaderRegions">The regions for the leaders, most preferred first.</param>
/// <param name="Survive">One of <c>none</c>, <c>zone</c> and <c>region</c>.</param>
/// <param name="Replicas">The number of voters, or 0 for the cluster's default.</param>
/// <param name="ReadRegions">The regions with a replica for reads.</param>
internal sealed record StoredPlacement(List<string> LeaderRegions, string Survive, int Replicas,
    List<string> ReadRegions)
{
    /// <summary>The stored names of the survival goals, in the order of <see cref="KvSurvivalGoal"/>.</summary>
    private static readonly string[] Goals = ["none", "zone", "region"];

    public static StoredPlacement? Of(KvPlacement? placement) => placement is null ? null : new(
        [.. placement.LeaderRegions], Goals[(int)placement.Survive], placement.Replicas ?? 0,
        [.. placement.ReadRegions]);

    public KvPlacement ToPlacement() => new()
    {
        LeaderRegions = LeaderRegions, Survive = (KvSurvivalGoal)Array.IndexOf(Goals, Survive),
        Replicas = Replicas == 0 ? null : Replicas, ReadRegions = ReadRegions,
    };

    public bool IsWellFormed() =>
        Goals.Contains(Survive) && Replicas >= 0 && LeaderRegions.Concat(ReadRegions).All(region => region is not null);
}
