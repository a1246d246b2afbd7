using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>Where the replicas and leaders of a keyspace belong. See <see cref="IKvKeyspaces.PlaceAsync"/>.</summary>
public sealed record KvPlacement
{
    /// <summary>The regions for the leaders, most preferred first. Each of them gets a voter.</summary>
    public IReadOnlyList<string> LeaderRegions { get; init; } = [];

    /// <summary>The failure after which the keyspace must remain available.</summary>
    public KvSurvivalGoal Survive { get; init; }

    /// <summary>
    /// The number of voters, from 1 to 5. Null selects the cluster's replication factor, which is raised to at least 3
    /// if <see cref="Survive"/> is set.
    /// </summary>
    public int? Replicas { get; init; }

    /// <summary>The regions that get a non-voting replica for nearby reads, unless they have a voter.</summary>
    public IReadOnlyList<string> ReadRegions { get; init; } = [];

    /// <summary>Compares the policies by value. The order of the read regions does not matter.</summary>
    public bool Equals(KvPlacement? other) => other is not null && Survive == other.Survive
        && Replicas == other.Replicas && LeaderRegions.SequenceEqual(other.LeaderRegions)
        && ReadRegions.ToHashSet().SetEquals(other.ReadRegions);

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(Survive, Replicas, LeaderRegions.Count);

    internal Placement ToWire() => new()
    {
        LeaderRegions = { LeaderRegions }, Survive = (SurvivalGoal)Survive, Replicas = (uint)(Replicas ?? 0),
        ReadRegions = { ReadRegions },
    };

    internal static KvPlacement? From(Placement? placement) => placement is null ? null : new()
    {
        LeaderRegions = [.. placement.LeaderRegions], Survive = (KvSurvivalGoal)placement.Survive,
        Replicas = placement.Replicas == 0 ? null : (int)placement.Replicas, ReadRegions = [.. placement.ReadRegions],
    };
}
