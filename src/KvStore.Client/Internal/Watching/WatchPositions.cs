using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// The revision that a watch has reached in each interval of keys. The type is immutable, so each batch can keep the
/// positions as they were after its events.
/// </summary>
internal sealed class WatchPositions
{
    private const byte Format = 1;
    private const int ChecksumBytes = 4;

    /// <summary>The positions, in key order and without overlaps.</summary>
    private readonly WatchPosition[] _entries;

    private WatchPositions(string keyspace, WatchPosition[] entries) => (Keyspace, _entries) = (keyspace, entries);

    public string Keyspace { get; }

    public IReadOnlyList<WatchPosition> Entries => _entries;

    public static WatchPositions Empty(string keyspace) => new(keyspace, []);

    /// <summary>Creates positions from entries that are in key order and do not overlap.</summary>
    public static WatchPositions Of(string keyspace, IEnumerable<WatchPosition> entries) => new(keyspace, [.. entries]);

    /// <summary>
    /// Creates positions from entries that do not overlap. Neighbours with the same range and revision are combined, so
    /// that the number of entries follows the number of ranges.
    /// </summary>
    public static WatchPositions Combining(string keyspace, IEnumerable<WatchPosition> entries)
    {
        var combined = new List<WatchPosition>();
        foreach (var next in entries.OrderBy(entry => entry.Interval.Start, KeyIntervals.KeyOrder))
        {
            if (combined is [.., var last] && last.Interval.End == next.Interval.Start
                && (last.RangeId, last.Revision) == (next.RangeId, next.Revision))
                combined[^1] = last with { Interval = last.Interval with { End = next.Interval.End } };
            else combined.Add(next);
        }
        return Of(keyspace, combined);
    }

    /// <summary>
    /// Returns a copy in which the keys of an interval have reached the given position. Keys that are already further
    /// keep their position.
    /// </summary>
    public WatchPositions With(WatchPosition position)
    {
        var at = Array.FindIndex(_entries, known => known.Interval == position.Interval);
        if (at >= 0 && _entries[at].RangeId == position.RangeId)
        {
            if (_entries[at].Revision >= position.Revision) return this;
            var same = (WatchPosition[])_entries.Clone();
            same[at] = position;
            return new WatchPositions(Keyspace, same);
        }
        var entries = new List<WatchPosition>();
        KvRange? rest = position.Interval;
        foreach (var known in _entries)
        {
            if (known.Revision <= position.Revision)
            {
                Add(known, KeyIntervals.Before(known.Interval, position.Interval.Start));
                Add(known, KeyIntervals.Behind(known.Interval, position.Interval.End));
                continue;
            }
            entries.Add(known);
            if (rest is not { } open) continue;
            Add(position, KeyIntervals.Before(open, known.Interval.Start));
            rest = KeyIntervals.Behind(open, known.Interval.End);
        }
        Add(position, rest);
        return Combining(Keyspace, entries);

        void Add(WatchPosition source, KvRange? keys)
        {
            if (keys is { } interval) entries.Add(source with { Interval = interval });
        }
    }

    /// <summary>Returns the events of an item that lie after these positions.</summary>
    public IReadOnlyList<KvWatchEvent> Undelivered(WatchItem item)
    {
        if (item.Events is not [var first, ..]) return item.Events;
        var ahead = Array.FindAll(_entries, known => known.Revision >= first.Revision
            && KeyIntervals.Overlap(known.Interval, item.Position.Interval) is not null);
        return ahead.Length == 0 ? item.Events : item.Events.Where(change => !Array.Exists(ahead, known =>
            known.Revision >= change.Revision && KeyIntervals.Contains(known.Interval, change.Entry.Key))).ToArray();
    }

    /// <summary>
    /// Returns the positions that cover an interval, or null if a part of the interval has no position.
    /// </summary>
    public List<WatchPosition>? Within(KvRange interval)
    {
        var parts = new List<WatchPosition>();
        var start = interval.Start;
        foreach (var entry in _entries)
        {
            if (KeyIntervals.Overlap(entry.Interval, interval) is not { } part) continue;
            if (part.Start != start) return null;
            parts.Add(entry with { Interval = part });
            start = part.End;
        }
        return parts.Count > 0 && start == interval.End ? parts : null;
    }

    public string ToText()
    {
        using var bytes = new MemoryStream();
        using (var writer = new BinaryWriter(bytes, Encoding.UTF8, leaveOpen: true))
        {
            writer.Write(Format);
            writer.Write(Keyspace);
            writer.Write7BitEncodedInt(_entries.Length);
            foreach (var entry in _entries)
            {
                Write(writer, entry.Interval.Start);
                Write(writer, entry.Interval.End);
                writer.Write7BitEncodedInt64((long)entry.RangeId);
                writer.Write7BitEncodedInt64((long)entry.Revision);
            }
        }
        Span<byte> checksum = stackalloc byte[ChecksumBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(checksum, Checksum(bytes.GetBuffer().AsSpan(0, (int)bytes.Length)));
        bytes.Write(checksum);
        return Base64Url.EncodeToString(bytes.GetBuffer().AsSpan(0, (int)bytes.Length));
    }

    /// <summary>Parses the result of <see cref="ToText"/>. Returns null if the text is invalid.</summary>
    public static WatchPositions? Parse(string text)
    {
        try
        {
            var bytes = Base64Url.DecodeFromChars(text);
            if (bytes.Length <= ChecksumBytes
                || Checksum(bytes.AsSpan(..^ChecksumBytes)) != BinaryPrimitives.ReadUInt32LittleEndian(
                    bytes.AsSpan(^ChecksumBytes..)))
                return null;
            using var reader =
                new BinaryReader(new MemoryStream(bytes, 0, bytes.Length - ChecksumBytes), Encoding.UTF8);
            if (reader.ReadByte() != Format) return null;
            var keyspace = reader.ReadString();
            var entries = new WatchPosition[ReadCount(reader)];
            for (var i = 0; i < entries.Length; i++)
                entries[i] =
                    new WatchPosition(new KvRange(Read(reader), Read(reader)), (ulong)reader.Read7BitEncodedInt64(),
                        (ulong)reader.Read7BitEncodedInt64());
            return new WatchPositions(keyspace, entries);
        }
        catch (Exception e) when (e is FormatException or IOException or OverflowException)
        {
            return null;
        }
    }

    private static void Write(BinaryWriter writer, KvBytes key)
    {
        writer.Write7BitEncodedInt(key.Length);
        writer.Write(key.Memory.Span);
    }

    private static KvBytes Read(BinaryReader reader) => new(reader.ReadBytes(ReadCount(reader)));

    /// <summary>
    /// Reads a count of bytes or entries. The count must not exceed the remaining input, which also bounds the
    /// allocation.
    /// </summary>
    private static int ReadCount(BinaryReader reader)
    {
        var count = reader.Read7BitEncodedInt();
        return count >= 0 && count <= reader.BaseStream.Length - reader.BaseStream.Position
            ? count : throw new FormatException("the token is truncated");
    }

    /// <summary>Computes an FNV-1a checksum, which detects accidental changes but not deliberate tampering.</summary>
    private static uint Checksum(ReadOnlySpan<byte> bytes)
    {
        var hash = 2166136261u;
        foreach (var b in bytes) hash = (hash ^ b) * 16777619u;
        return hash;
    }
}

/// <summary>The revision of a range up to which all events in an interval have been delivered.</summary>
internal sealed record WatchPosition(KvRange Interval, ulong RangeId, ulong Revision);
