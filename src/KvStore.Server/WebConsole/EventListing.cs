using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

internal sealed record EventView(DateTimeOffset Time, string Kind, ulong? Node, ulong? Group, string Message);

/// <param name="Events">Newest first.</param>
/// <param name="Omitted">The number of older events that are not listed.</param>
internal sealed record EventsView(EventView[] Events, int Omitted, MissingNodeView[] Missing);

/// <summary>Lists the events of all nodes in one order, as <c>kvctl events</c> does.</summary>
internal static class EventListing
{
    private const int EventsMax = 200;

    public static async Task<EventsView> ReadAsync(ConsoleCalls calls, ConsoleQuery query)
    {
        var request = new EventsRequest();
        if (query.Kind is { } kind) request.Kinds.Add(kind);
        if (query.Node is { } node) request.NodeId = node;
        var timeline = await EventTimeline.ReadAsync(calls.AllNodes, new EventQuery(request) { Limit = EventsMax },
            ConsoleCalls.SurveyTimeout, CancellationToken.None).ConfigureAwait(false);
        return new EventsView([.. timeline.Events.Reverse().Select(ViewOf)], timeline.Omitted,
            MissingNodeView.Of(timeline.Missing));
    }

    private static EventView ViewOf(ClusterEvent found) => new(UnixMicroseconds.ToTime(found.UnixTimeUs),
        found.Kind.ToString().ToLowerInvariant(), found.HasNodeId ? found.NodeId : null,
        found.HasGroupId ? found.GroupId : null, found.Message);
}
