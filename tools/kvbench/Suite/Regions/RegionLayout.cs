namespace KvStore.Bench.Suite.Regions;

/// <summary>
/// The nodes of a local cluster, which are assigned round-robin to three regions, and the delay between the regions.
/// </summary>
internal sealed record RegionLayout(int Nodes, TimeSpan RoundTrip, TimeSpan Jitter = default)
{
    /// <summary><c>Home</c> is the region of the leaders. <c>Away</c> is one of the two other regions.</summary>
    public const string Home = "eu", Away = "us";

    public static RegionLayout Distant { get; } = new(Nodes: 3, TimeSpan.FromMilliseconds(60));

    public static RegionLayout Loopback { get; } = Distant with { RoundTrip = TimeSpan.Zero };

    /// <summary>The options of <c>kvctl local up</c> that create this layout.</summary>
    public object[] ToArguments() =>
    [
        "--nodes", Nodes, "--regions", $"{Home},{Away},ap", .. Option("--round-trip", RoundTrip),
        .. Option("--jitter", Jitter),
    ];

    private static object[] Option(string name, TimeSpan time) =>
        time == TimeSpan.Zero ? [] : [name, $"{time.TotalMilliseconds:0}ms"];
}
