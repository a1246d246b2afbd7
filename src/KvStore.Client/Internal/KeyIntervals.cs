using Google.Protobuf;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Watching;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>Sets of key intervals, in which an empty end is the end of the keyspace.</summary>
internal static class KeyIntervals
{
    /// <summary>Unsigned byte order.</summary>
    public static readonly Comparer<KvBytes> KeyOrder =
        Comparer<KvBytes>.Create(static (a, b) => a.Span.SequenceCompareTo(b.Span));

    public static bool Contains(KvRange interval, KvBytes key) =>
        interval.Start.Span.SequenceCompareTo(key.Span) <= 0 && RangeRoute.IsBefore(key.Span, interval.End.Span);

    /// <summary>Returns the same keys as sorted intervals that neither overlap nor touch.</summary>
    public static List<KvRange> Union(IEnumerable<KvRange> intervals)
    {
        var union = new List<KvRange>();
        foreach (var next in intervals.Where(each => !Intervals.IsEmpty(each)).OrderBy(each => each.Start, KeyOrder))
        {
            if (union is not [.., var last] || (!Contains(last, next.Start) && last.End != next.Start)) union.Add(next);
            else if (Intervals.Earlier(last.End, next.End) == last.End) union[^1] = last with { End = next.End };
        }
        return union;
    }

    /// <summary>Copies the bounds, so that the caller may reuse its buffers.</summary>
    public static KvRange Copy(KvRange interval) => new(interval.Start.ToArray(), interval.End.ToArray());

    /// <summary>
    /// Returns the same keys with a start that is no longer than a key, as transactions require. The successor of a key
    /// of the maximum length is one byte too long.
    /// </summary>
    /// <returns>The interval, or null if it can contain no key.</returns>
    public static KvRange? WithValidStart(KvRange interval)
    {
        if (interval.Start.Length > KvKeyspace.KeyBytesMax)
            return Intervals.Behind(interval, KvRange.Prefix(interval.Start.Memory[..KvKeyspace.KeyBytesMax]).End);
        return Intervals.IsEmpty(interval) ? null : interval;
    }

    public static KeyInterval ToMessage(KvRange interval)
    {
        var message = new KeyInterval { Key = UnsafeByteOperations.UnsafeWrap(interval.Start.Memory) };
        if (interval.Start.Length == 0 || interval != KvRange.Single(interval.Start))
            message.End = UnsafeByteOperations.UnsafeWrap(interval.End.Memory);
        return message;
    }
}
