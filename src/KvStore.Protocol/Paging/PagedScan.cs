using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;

namespace KvStore.Protocol.Paging;

/// <summary>
/// The interval and the direction of a scan that is read page by page, and the encoding of its cursors. A cursor holds
/// only a position in key order, so it stays valid through splits and moves, and in any process. Its checksum detects
/// corruption and the cursor of another scan. The checksum is not a signature: a forged cursor is harmless because
/// <see cref="Resume"/> accepts only positions within the interval.
/// </summary>
/// <param name="Start">The inclusive start, or empty for the beginning of the keyspace.</param>
/// <param name="End">The exclusive end, or empty for the end of the keyspace.</param>
/// <param name="IsDescending">Whether the scan runs from the last key to the first.</param>
internal readonly record struct PagedScan(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End, bool IsDescending)
{
    /// <summary>The error message for a cursor that <see cref="Resume"/> refuses.</summary>
    public const string InvalidCursorMessage =
        "The cursor is corrupt, or belongs to a query with another interval or order. Pass the cursor of the previous "
        + "page unchanged with the same query, or omit it to read the first page.";

    /// <summary>The error message for a later page whose snapshot is no longer in the history.</summary>
    public const string ExpiredSnapshotMessage =
        "The iteration has outlasted the history of its snapshot. Start it again. For slow work, read page by page "
        + "with a plain cursor, which starts a new snapshot for each page, or raise the nodes' settings "
        + "HistorySecondsKept and HistoryRevisionsKept. See the upgrade steps of 0.10.0.";

    private const byte Format = 1;
    private const int ChecksumBytes = 4;

    /// <summary>Returns the cursor of the page that follows a key.</summary>
    public string CursorAfter(ReadOnlySpan<byte> key) => CursorAt(IsDescending ? key : [.. key, 0]);

    /// <summary>Returns the cursor of the page that starts at a position.</summary>
    /// <param name="position">The inclusive start of the remaining keys, or their exclusive end if the scan is
    /// descending.</param>
    public string CursorAt(ReadOnlySpan<byte> position) =>
        Base64Url.EncodeToString([Format, .. position, .. Checksum(position)]);

    /// <summary>Returns the part of the scan that remains at a cursor, which is all of it for null or "".</summary>
    /// <returns>The remaining scan, or null if the cursor is not a cursor of this scan.</returns>
    public PagedScan? Resume(string? cursor)
    {
        if (string.IsNullOrEmpty(cursor)) return this;
        if (Decode(cursor) is not { Length: > 1 + ChecksumBytes } bytes) return null;
        var position = bytes.AsMemory(1..^ChecksumBytes);
        var isWithinInterval = position.Span.SequenceCompareTo(Start.Span) >= 0
            && (End.IsEmpty || position.Span.SequenceCompareTo(End.Span) <= 0);
        if (!isWithinInterval || cursor != CursorAt(position.Span)) return null;
        return IsDescending ? this with { End = position } : this with { Start = position };
    }

    private static byte[]? Decode(string cursor)
    {
        try
        {
            return Base64Url.DecodeFromChars(cursor);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private byte[] Checksum(ReadOnlySpan<byte> position)
    {
        var header = new byte[1 + 2 * sizeof(int)];
        header[0] = IsDescending ? (byte)1 : (byte)0;
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(1), Start.Length);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(1 + sizeof(int)), End.Length);
        return SHA256.HashData((byte[])[.. header, .. Start.Span, .. End.Span, .. position])[..ChecksumBytes];
    }
}
