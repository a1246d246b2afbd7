using KvStore.Client;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>The interval [Start, End), or the single key Start if End is null.</summary>
internal sealed record KeySpan(string Start, string? End = null)
{
    public bool Contains(string key) => End is null
        ? key == Start
        : string.CompareOrdinal(Start, key) <= 0 && string.CompareOrdinal(key, End) < 0;

    public bool Overlaps(KeySpan other) => Contains(other.Start) || other.Contains(Start);

    public KvRange ToRange() => End is null ? KvRange.Single(Start) : new KvRange(Start, End);
}
