using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>Selects events. An event must match all properties that are set.</summary>
public sealed record KvEventFilter
{
    /// <summary>The kinds to list, or an empty list for all.</summary>
    public IReadOnlyList<KvEventKind> Kinds { get; init; } = [];

    /// <summary>The node that the events are about.</summary>
    public ulong? Node { get; init; }

    /// <summary>The group that the events are about, or that is the target of a move.</summary>
    public ulong? Group { get; init; }

    /// <summary>The earliest time, inclusive.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The latest time, inclusive.</summary>
    public DateTimeOffset? Until { get; init; }

    /// <summary>The number of newest events to list, which must be at least 1, or null for all.</summary>
    public int? Limit { get; init; }

    internal EventQuery ToQuery()
    {
        if (Limit < 1) throw new KvInvalidArgumentException($"events: the limit must be at least 1, but is {Limit}");
        if (Since > Until)
            throw new KvInvalidArgumentException($"events: the start {Since:u} is after the end {Until:u}");
        var request = new EventsRequest { Kinds = { Kinds.Select(kind => (ClusterEventKind)kind) } };
        if (Node is { } node) request.NodeId = node;
        if (Group is { } group) request.GroupId = group;
        return new EventQuery(request) { Since = Since, Until = Until, Limit = Limit ?? int.MaxValue };
    }
}
