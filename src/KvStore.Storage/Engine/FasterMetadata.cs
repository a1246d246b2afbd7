using System.Globalization;
using System.Text;

namespace KvStore.Storage.Engine;

/// <summary>
/// The metadata of a FASTER checkpoint, its version 5: lines of text. The second is an XOR of what the others hold, the
/// addresses among it.
/// </summary>
internal static class FasterMetadata
{
    private const int ChecksumLine = 1, CutLine = 8, EndLine = 9, HeadLine = 11, BeginLine = 12;

    public static FasterCheckpointExtent ExtentOf(ReadOnlySpan<byte> metadata)
    {
        var lines = Lines(metadata);
        return new FasterCheckpointExtent(Number(lines[BeginLine]), Number(lines[CutLine]), Number(lines[EndLine]));
    }

    /// <summary>
    /// FASTER notes the begin address when a checkpoint begins, and the head address later. When a reclaim pass ends in
    /// between, it moves both, and the head that was noted lies far above the begin. Recovery reads pages from the
    /// begin on, takes those below the head for closed, and uses their memory for new pages as it is: what is left of
    /// the old ones gets into the gap at a new page's end, and a later scan takes it for records. With the head at the
    /// first address that recovery reads, recovery itself moves it to the first page that memory still holds.
    /// </summary>
    public static byte[] WithHeadAt(ReadOnlySpan<byte> metadata, long address)
    {
        var lines = Lines(metadata);
        var head = Number(lines[HeadLine]);
        lines[HeadLine] = address.ToString(CultureInfo.InvariantCulture);
        lines[ChecksumLine] = (Number(lines[ChecksumLine]) ^ head ^ address).ToString(CultureInfo.InvariantCulture);
        return Encoding.ASCII.GetBytes(string.Join('\n', lines));
    }

    private static string[] Lines(ReadOnlySpan<byte> metadata) => Encoding.ASCII.GetString(metadata).Split('\n');

    private static long Number(string line) =>
        long.Parse(line, NumberStyles.AllowLeadingSign | NumberStyles.AllowTrailingWhite, CultureInfo.InvariantCulture);
}
