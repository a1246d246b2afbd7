namespace KvStore.Jepsen.Network;

/// <summary>
/// The regions of a cluster and the links between them. Nodes are numbered from 0 and assigned to regions round-robin.
/// The clients are in the first region.
/// </summary>
internal sealed record RegionLayout(IReadOnlyList<string> Names)
{
    private const int MebibytesPerSecondMax = 1024;
    private static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(400);

    public static RegionLayout Usual { get; } = new(["eu", "us", "ap"]);

    public TimeSpan RoundTrip { get; init; } = TimeSpan.FromMilliseconds(60);

    /// <summary>The greatest random addition to a round trip. Each direction adds up to half of it.</summary>
    public TimeSpan Jitter { get; init; }

    /// <summary>The bandwidth from one node to a node in another region. Zero means no limit.</summary>
    public long BytesPerSecond { get; init; }

    /// <returns>Null if the command line has none of the options.</returns>
    /// <exception cref="UsageException">An option is invalid.</exception>
    public static RegionLayout? From(Arguments arguments, int nodes)
    {
        if (((string[])["regions", "round-trip", "jitter", "bandwidth"]).All(name => arguments.Text(name) is null))
            return null;
        var names = arguments.Text("regions")?.Split(',') ?? Usual.Names;
        if (names.Contains("") || names.Distinct().Count() < 2 || names.Count > nodes)
            throw new UsageException(
                $"--regions {arguments.Text("regions")}: expected 2 to {nodes} regions, such as eu,us,ap");
        return new RegionLayout(names)
        {
            RoundTrip = arguments.Duration("round-trip", Usual.RoundTrip, TimeSpan.Zero, DelayMax),
            Jitter = arguments.Duration("jitter", TimeSpan.Zero, TimeSpan.Zero, DelayMax),
            BytesPerSecond = (long)arguments.Integer("bandwidth", 0, 1, MebibytesPerSecondMax) << 20,
        };
    }

    public string RegionOf(int node) => Names[node % Names.Count];

    /// <summary>Returns a new path for one direction between two nodes, or null if they share a region.</summary>
    public InterRegionPath? PathBetween(int from, int to) =>
        RegionOf(from) == RegionOf(to) ? null : new InterRegionPath(RoundTrip / 2, Jitter / 2, BytesPerSecond);

    public override string ToString() => FormattableString.Invariant(
        $"regions {string.Join(',', Names)} at {RoundTrip.TotalMilliseconds:0} ms");
}
