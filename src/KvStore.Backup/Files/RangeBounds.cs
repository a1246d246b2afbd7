using KvStore.Client;

namespace KvStore.Backup.Files;

/// <summary>The keys of a range, in lowercase hexadecimal, which sorts like the keys themselves.</summary>
/// <param name="Start">The first key.</param>
/// <param name="End">The exclusive end. Empty means the end of the keyspace.</param>
internal sealed record RangeBounds(string Start, string End)
{
    /// <summary>Replaces the bounds in a redacted manifest. No other bounds are known to overlap them.</summary>
    public static readonly RangeBounds Redacted = new("?", "?");

    public static RangeBounds Of(KvRangePlace range) =>
        new(Convert.ToHexStringLower(range.Keys.Start.Span), Convert.ToHexStringLower(range.Keys.End.Span));

    public bool Overlaps(RangeBounds other) =>
        this != Redacted && other != Redacted && IsBefore(Start, other.End) && IsBefore(other.Start, End);

    /// <summary>Whether the bounds cover a whole keyspace in order, without gaps or overlaps.</summary>
    public static bool CoverKeyspace(IEnumerable<RangeBounds?> inOrder)
    {
        string? next = "";
        foreach (var bounds in inOrder)
        {
            if (bounds is null || bounds.Start != next || !IsBefore(bounds.Start, bounds.End)
                || bounds.End.Length % 2 != 0 || !bounds.End.All(char.IsAsciiHexDigitLower))
                return false;
            next = bounds.End.Length == 0 ? null : bounds.End;
        }
        return next is null;
    }

    private static bool IsBefore(string key, string end) => end.Length == 0 || string.CompareOrdinal(key, end) < 0;
}
