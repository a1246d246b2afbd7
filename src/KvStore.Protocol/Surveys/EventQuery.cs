using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>
/// Selects events. The times and the limit apply after the merge. Otherwise a node that learned of a change late could
/// be the only one to report it, with the wrong time.
/// </summary>
/// <param name="Request">The part of the selection that each node applies.</param>
internal sealed record EventQuery(EventsRequest Request)
{
    public DateTimeOffset? Since { get; init; }

    public DateTimeOffset? Until { get; init; }

    /// <summary>The number of newest events to return.</summary>
    public int Limit { get; init; } = int.MaxValue;
}
