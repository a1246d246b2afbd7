using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>
/// Selects cluster events. The time range and the limit are applied after the events of all nodes are merged. If each
/// node filtered by time, a node that learned of a change late could be the only one to report it, and the event would
/// have the wrong time.
/// </summary>
/// <param name="Request">The part of the selection that each node applies.</param>
internal sealed record EventQuery(EventsRequest Request)
{
    public DateTimeOffset? Since { get; init; }

    public DateTimeOffset? Until { get; init; }

    /// <summary>The number of newest events to return.</summary>
    public int Limit { get; init; } = int.MaxValue;
}
