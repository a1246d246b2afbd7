using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>A range with its size and load. The statistics are null until a replica has reported them.</summary>
/// <param name="Range">The range's bounds and group.</param>
/// <param name="Leader">The id of the node that leads the group, or 0 if it is unknown.</param>
public sealed record KvRangeStatus(KvRangePlace Range, ulong Leader)
{
    /// <summary>The number of keys.</summary>
    public long? Keys { get; init; }

    /// <summary>The size of the keys and values in one replica.</summary>
    public long? Bytes { get; init; }

    /// <summary>The recent rate of reads and writes.</summary>
    public double? OperationsPerSecond { get; init; }

    /// <summary>The split, move or merge that the range is part of, or null.</summary>
    public KvHandOff? HandOff { get; init; }

    /// <summary>
    /// Advice for the operator: the prefixes of this range that should be spread over several ranges, and any reason
    /// why a split would not divide the range's load.
    /// </summary>
    public IReadOnlyList<KvRangeAdvice> Advice { get; init; } = [];

    internal static KvRangeStatus From(RangeStatus status) => new(KvRangePlace.From(status.Range), status.LeaderNode)
    {
        Keys = status.HasKeys ? (long)status.Keys : null,
        Bytes = status.HasBytes ? (long)status.Bytes : null,
        OperationsPerSecond = status.HasOperationsPerSecond ? status.OperationsPerSecond : null,
        HandOff = status.HandOff is { } running ? KvHandOff.From(running) : null,
        Advice = [.. status.Advice.Select(KvRangeAdvice.From)],
    };
}
