using KvStore.Raft;

namespace KvStore.Simulation.World;

/// <summary>
/// The regions of a virtual cluster and the links between them. Nodes are assigned to the regions in turn, unless
/// <see cref="Place"/> says otherwise. Traffic within a region has no additional delay.
/// </summary>
internal sealed class RegionLayout(IReadOnlyList<string> names, TimeSpan roundTrip)
{
    private readonly Dictionary<NodeId, string> _placed = [];
    private readonly Dictionary<(string, string), TimeSpan> _roundTrips = [];

    public IReadOnlyList<string> Names => names;

    /// <summary>
    /// The maximum random delay that is added to a round trip. Each direction adds up to half of this value.
    /// </summary>
    public TimeSpan Jitter { get; init; }

    /// <summary>The bandwidth from one node to a node in another region. Zero means no limit.</summary>
    public long BytesPerSecond { get; init; }

    /// <summary>
    /// Creates the layout of a seed, with three regions that are 30 to 80 ms apart. Some seeds add jitter or limit the
    /// bandwidth.
    /// </summary>
    public static RegionLayout Of(ulong seed)
    {
        var random = VirtualRandom.Stream(seed, "regions");
        var layout = new RegionLayout(["eu", "us", "ap"], AnyRoundTrip())
        {
            Jitter = TimeSpan.FromMilliseconds(random.Chance(50) ? 20 : 0),
            BytesPerSecond = random.Chance(50) ? random.Between(1 << 20, 16 << 20) : 0,
        };
        layout.SetRoundTrip("eu", "us", AnyRoundTrip());
        layout.SetRoundTrip("eu", "ap", AnyRoundTrip());
        return layout;

        TimeSpan AnyRoundTrip() => TimeSpan.FromMilliseconds(random.Between(30, 81));
    }

    public void Place(NodeId node, string region) => _placed[node] = region;

    public void SetRoundTrip(string one, string other, TimeSpan time) =>
        _roundTrips[(one, other)] = _roundTrips[(other, one)] = time;

    public string RegionOf(NodeId node) =>
        _placed.GetValueOrDefault(node) ?? names[(int)((node.Value - 1) % (ulong)names.Count)];

    public TimeSpan RoundTrip(string one, string other) =>
        one == other ? TimeSpan.Zero : _roundTrips.GetValueOrDefault((one, other), roundTrip);

    /// <summary>The time that one message travels, including its jitter.</summary>
    public TimeSpan OneWay(string from, string to, VirtualRandom random) =>
        from == to ? TimeSpan.Zero
        : (RoundTrip(from, to) + (Jitter > TimeSpan.Zero ? random.Between(TimeSpan.Zero, Jitter) : TimeSpan.Zero)) / 2;

    /// <summary>The time for which a message occupies its link.</summary>
    public TimeSpan TransmissionTime(string from, string to, int bytes) =>
        from == to || BytesPerSecond == 0
            ? TimeSpan.Zero : TimeSpan.FromTicks(bytes * TimeSpan.TicksPerSecond / BytesPerSecond);
}
