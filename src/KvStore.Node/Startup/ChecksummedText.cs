using System.Numerics;
using System.Text;

namespace KvStore.Node.Startup;

/// <summary>
/// The format of small text files. The first line gives the file type and format version, the following lines contain
/// space-separated words, and the last line is <c>crc</c> with the CRC32C of everything before it.
/// </summary>
internal static class ChecksummedText
{
    public static byte[] Encode(string firstLine, IEnumerable<string> lines)
    {
        var text = string.Concat(lines.Prepend(firstLine).Select(line => line + "\n"));
        return Encoding.UTF8.GetBytes($"{text}crc {Checksum(text):x8}\n");
    }

    /// <summary>Returns the words of each line between the header and the checksum.</summary>
    /// <exception cref="InvalidDataException">The file has another type or version, or is corrupt.</exception>
    public static IReadOnlyList<string[]> Decode(string firstLine, ReadOnlySpan<byte> content)
    {
        var text = Encoding.UTF8.GetString(content);
        var end = text.LastIndexOf("crc ", StringComparison.Ordinal);
        if (end < 0 || text[end..] != $"crc {Checksum(text[..end]):x8}\n")
            throw new InvalidDataException("the checksum does not match");
        var lines = text[..end].Split('\n', StringSplitOptions.RemoveEmptyEntries);
        if (lines.Length == 0 || lines[0] != firstLine)
            throw new InvalidDataException($"the first line is not '{firstLine}'");
        return [.. lines.Skip(1).Select(line => line.Split(' '))];
    }

    private static uint Checksum(string text)
    {
        var crc = uint.MaxValue;
        foreach (var b in Encoding.UTF8.GetBytes(text)) crc = BitOperations.Crc32C(crc, b);
        return ~crc;
    }
}
