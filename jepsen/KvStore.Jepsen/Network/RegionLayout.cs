namespace KvStore.Jepsen.Network;

/// <summary>
/// The regions of a cluster and the links between them. Nodes are numbered from 0 and assigned to regions round-robin.
/// The clients are in the first region.
/// </summary>
internal sealed record RegionLayout(IReadOnlyList<string> Names)
{
    public static RegionLayout Usual { get; } = new(["eu", "us", "ap"]);

    public TimeSpan RoundTrip { get; init; } = TimeSpan.FromMilliseconds(60);

    /// <summary>The greatest random addition to a round trip. Each direction adds up to half of it.</summary>
    public TimeSpan Jitter { get; init; }

    /// <summary>The bandwidth from one node to a node in another region. Zero means no limit.</summary>
    public long BytesPerSecond { get; init; }

    public string RegionOf(int node) => Names[node % Names.Count];

    /// <summary>Returns a new path for one direction between two nodes, or null if they share a region.</summary>
    public InterRegionPath? PathBetween(int from, int to) =>
        RegionOf(from) == RegionOf(to) ? null : new InterRegionPath(RoundTrip / 2, Jitter / 2, BytesPerSecond);

    public override string ToString() => FormattableString.Invariant(
        $"regions {string.Join(',', Names)} at {RoundTrip.TotalMilliseconds:0} ms");
}
