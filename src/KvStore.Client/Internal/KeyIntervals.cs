using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>Arithmetic on key intervals and sets of them, in which an empty end is the end of the keyspace.</summary>
internal static class KeyIntervals
{
    /// <summary>Unsigned byte order.</summary>
    public static readonly Comparer<KvBytes> KeyOrder =
        Comparer<KvBytes>.Create(static (a, b) => a.Span.SequenceCompareTo(b.Span));

    /// <summary>Whether a key lies before an exclusive end.</summary>
    public static bool IsBefore(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        end.IsEmpty || key.SequenceCompareTo(end) < 0;

    public static bool IsEmpty(KvRange interval) => !IsBefore(interval.Start.Span, interval.End.Span);

    public static bool Contains(KvRange interval, KvBytes key) =>
        interval.Start.Span.SequenceCompareTo(key.Span) <= 0 && IsBefore(key.Span, interval.End.Span);

    /// <summary>Returns the lower of two exclusive end keys.</summary>
    public static KvBytes Earlier(KvBytes a, KvBytes b) => a.Length > 0 && IsBefore(a.Span, b.Span) ? a : b;

    /// <summary>Returns the keys that are in both intervals. The result may be empty.</summary>
    public static KvRange Clip(KvRange a, KvRange b) =>
        new(a.Start.Span.SequenceCompareTo(b.Start.Span) >= 0 ? a.Start : b.Start, Earlier(a.End, b.End));

    /// <summary>Returns the keys that are in both intervals, or null if there are none.</summary>
    public static KvRange? Overlap(KvRange a, KvRange b) => Clip(a, b) is var both && !IsEmpty(both) ? both : null;

    /// <summary>Returns the part of an interval before a key, or null if it is empty.</summary>
    public static KvRange? Before(KvRange interval, KvBytes key) =>
        key.Length == 0 ? null : Overlap(interval, new KvRange(default, key));

    /// <summary>Returns the part of an interval at or after the given end key, or null if that part is empty.</summary>
    public static KvRange? Behind(KvRange interval, KvBytes end) =>
        end.Length == 0 ? null : Overlap(interval, new KvRange(end, default));

    /// <summary>Returns the same keys as sorted intervals that neither overlap nor touch.</summary>
    public static List<KvRange> Union(IEnumerable<KvRange> intervals)
    {
        var union = new List<KvRange>();
        foreach (var next in intervals.Where(each => !IsEmpty(each)).OrderBy(each => each.Start, KeyOrder))
        {
            if (union is not [.., var last] || (!Contains(last, next.Start) && last.End != next.Start)) union.Add(next);
            else if (Earlier(last.End, next.End) == last.End) union[^1] = last with { End = next.End };
        }
        return union;
    }

    /// <summary>Copies the bounds, so that the caller may reuse its buffers.</summary>
    public static KvRange Copy(KvRange interval) => new(interval.Start.ToArray(), interval.End.ToArray());

    /// <summary>
    /// Returns an interval that contains the same keys, but whose start is within the maximum key length, as
    /// transactions require. An interval that starts just after a key has that key plus a zero byte as its start, so
    /// the start is one byte too long if the key has the maximum length.
    /// </summary>
    /// <returns>The interval, or null if it can contain no key.</returns>
    public static KvRange? WithValidStart(KvRange interval, SizeLimits limits)
    {
        if (interval.Start.Length > limits.KeyBytesMax)
            return Behind(interval, KvRange.Prefix(interval.Start.Memory[..limits.KeyBytesMax]).End);
        return IsEmpty(interval) ? null : interval;
    }

    public static KeyInterval ToMessage(KvRange interval)
    {
        var message = new KeyInterval { Key = UnsafeByteOperations.UnsafeWrap(interval.Start.Memory) };
        if (interval.Start.Length == 0 || interval != KvRange.Single(interval.Start))
            message.End = UnsafeByteOperations.UnsafeWrap(interval.End.Memory);
        return message;
    }
}
