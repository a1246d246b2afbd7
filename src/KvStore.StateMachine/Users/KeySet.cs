using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Users;

/// <summary>The keys of some intervals together. An empty end is that of the keyspace. Immutable.</summary>
internal sealed class KeySet
{
    private static readonly Comparer<ByteString> KeyOrder =
        Comparer<ByteString>.Create((a, b) => a.Span.SequenceCompareTo(b.Span));

    /// <summary>In order; no two overlap or touch.</summary>
    private readonly List<(byte[] Start, byte[] End)> _intervals = [];

    public KeySet(IEnumerable<PermissionRecord> permissions)
    {
        foreach (var next in permissions.OrderBy(permission => permission.Start, KeyOrder))
        {
            if (_intervals is not [.., var last]
                || (last.End.Length > 0 && next.Start.Span.SequenceCompareTo(last.End) > 0))
                _intervals.Add((next.Start.ToByteArray(), next.End.ToByteArray()));
            else if (!Reaches(last.End, next.End.Span)) _intervals[^1] = (last.Start, next.End.ToByteArray());
        }
    }

    public IReadOnlyList<(byte[] Start, byte[] End)> Intervals => _intervals;

    public bool Contains(ReadOnlySpan<byte> key) =>
        EndOfLastUpTo(key) is { } end && (end.Length == 0 || key.SequenceCompareTo(end) < 0);

    public bool Contains(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) =>
        EndOfLastUpTo(start) is { } own && Reaches(own, end);

    private static bool Reaches(ReadOnlySpan<byte> end, ReadOnlySpan<byte> other) =>
        end.IsEmpty || (!other.IsEmpty && other.SequenceCompareTo(end) <= 0);

    /// <summary>Of the last interval that starts at the key or before it; null: there is none.</summary>
    private byte[]? EndOfLastUpTo(ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, _intervals.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (key.SequenceCompareTo(_intervals[middle].Start) >= 0) low = middle + 1;
            else high = middle;
        }
        return low == 0 ? null : _intervals[low - 1].End;
    }
}
