using KvStore.Jepsen.Network;

namespace KvStore.Jepsen.Tests.Network;

public sealed class InterRegionPathTests
{
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(30), Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Pieces_share_the_bandwidth_but_travel_concurrently()
    {
        var path = new InterRegionPath(Delay, TimeSpan.Zero, bytesPerSecond: 1000);
        Assert.Equal((Second, Second + Delay), path.Send(1000, TimeSpan.Zero));
        Assert.Equal((2 * Second, (2 * Second) + Delay), path.Send(1000, TimeSpan.Zero));
        Assert.Equal((6 * Second, (6 * Second) + Delay), path.Send(1000, 5 * Second));
    }

    [Fact]
    public void Only_nodes_of_different_regions_have_a_path_and_each_direction_has_half_the_jitter()
    {
        var layout = RegionLayout.Usual with { Jitter = TimeSpan.FromMilliseconds(20) };
        Assert.Null(layout.PathBetween(0, 3));
        var path = layout.PathBetween(0, 4)!;
        var arrivals = Enumerable.Range(0, 100).Select(_ => path.Send(1, TimeSpan.Zero).Arrives).ToHashSet();
        Assert.True(arrivals.Count > 1);
        Assert.All(arrivals, arrival => Assert.InRange(arrival, Delay, Delay + (layout.Jitter / 2)));
    }
}
