using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Cli.Tests.Diagnostics;

public sealed class EventTimelineTests
{
    private static readonly EventQuery All = new(new EventsRequest());

    [Fact]
    public void The_events_of_a_node_with_a_wrong_clock_take_their_true_place() =>
        Assert.Equal(["10 first", "20 second", "30 third"], Merge(All,
            (0, [Local(10, "first")]), (3600, [Local(3620, "second")]), (0, [Local(30, "third")])));

    [Fact]
    public void A_change_is_listed_once_with_the_time_of_its_first_observer() =>
        Assert.Equal(["10 a", "10 b"], Merge(All,
            (0, [Shared(12, 5, "a"), Shared(12, 5, "b"), Shared(90, 5, "a"), Shared(90, 5, "b")]),
            (0, [Shared(10, 5, "b")]), (0, [Shared(50, 5, "a in other words"), Shared(50, 5, "b")])));

    [Fact]
    public void A_sequence_stays_in_order_whatever_the_clocks_say() =>
        Assert.Equal(["20 term 1", "20 term 2", "40 term 3"], Merge(All,
            (0, [Shared(30, 1, "term 1"), Shared(40, 3, "term 3")]), (0, [Shared(20, 2, "term 2")])));

    [Fact]
    public void A_late_observer_does_not_bring_an_old_change_into_the_selection()
    {
        var recent = All with { Since = DateTimeOffset.UnixEpoch.AddSeconds(15) };
        foreach (var query in (EventQuery[])[recent, All with { Limit = 1 }])
            Assert.Equal(["20 new"],
                Merge(query, (0, [Shared(10, 1, "old"), Local(20, "new")]), (0, [Shared(99, 1, "old")])));
    }

    private static ClusterEvent Local(long second, string message) =>
        new() { UnixTimeUs = second * 1_000_000, Message = message };

    private static ClusterEvent Shared(long second, ulong position, string message) =>
        new(Local(second, message)) { Sequence = "map", Position = position };

    private static IEnumerable<string> Merge(EventQuery query, params (int Ahead, ClusterEvent[] Events)[] nodes)
    {
        foreach (var (id, node) in nodes.Index())
            foreach (var each in node.Events) each.ReportedBy = (ulong)id;
        var answers = nodes.Select((node, id) => ((ulong)id, (new EventsResponse { Events = { node.Events } },
            new ClockReading(TimeSpan.FromSeconds(node.Ahead), TimeSpan.Zero))));
        return EventTimeline.Merge(new([.. answers], []), query).Events
            .Select(each => $"{each.UnixTimeUs / 1_000_000} {each.Message}");
    }
}
