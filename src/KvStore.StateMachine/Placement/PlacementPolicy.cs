using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>Where the replicas and leaders of a keyspace belong (docs/internals/decisions/regions.md).</summary>
public sealed record PlacementPolicy
{
    /// <summary>The default for a keyspace that has no placement policy.</summary>
    public static readonly PlacementPolicy None = new();

    /// <summary>The regions for the leaders, most preferred first. Each of them gets a voter.</summary>
    public IReadOnlyList<string> LeaderRegions { get; init; } = [];

    public SurvivalGoal Survive { get; init; }

    /// <summary>The number of voters, or 0 for the cluster's default.</summary>
    public int Replicas { get; init; }

    /// <summary>The regions that need a replica for reads, in ordinal order.</summary>
    public IReadOnlyList<string> ReadRegions { get; init; } = [];

    public bool IsNone => Equals(None);

    /// <summary>The region's position among the leader regions. All other regions share the last position.</summary>
    public int RankOf(string region)
    {
        var rank = 0;
        while (rank < LeaderRegions.Count && LeaderRegions[rank] != region) rank++;
        return rank;
    }

    public bool Equals(PlacementPolicy? other) => ReferenceEquals(this, other)
        || (other is not null && Survive == other.Survive && Replicas == other.Replicas
            && LeaderRegions.SequenceEqual(other.LeaderRegions) && ReadRegions.SequenceEqual(other.ReadRegions));

    public override int GetHashCode() => (int)Survive + 4 * (Replicas + 8 * LeaderRegions.Count);

    /// <summary>Returns null for <see cref="None"/>, so that maps without policies keep their encoding.</summary>
    internal PlacementRecord? ToRecord() => IsNone ? null : new()
    {
        LeaderRegions = { LeaderRegions }, Survive = (uint)Survive, Replicas = (uint)Replicas,
        ReadRegions = { ReadRegions },
    };

    internal static PlacementPolicy FromRecord(PlacementRecord? record) => record is null ? None : new()
    {
        LeaderRegions = [.. record.LeaderRegions], Survive = (SurvivalGoal)record.Survive,
        Replicas = (int)Math.Min(record.Replicas, int.MaxValue),
        ReadRegions = [.. record.ReadRegions.Order(StringComparer.Ordinal)],
    };
}
