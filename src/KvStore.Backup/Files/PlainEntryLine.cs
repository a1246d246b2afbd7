using System.Buffers.Text;
using System.Numerics;
using System.Runtime.Intrinsics;

namespace KvStore.Backup.Files;

/// <summary>
/// Parses the most common line of a backup, <c>{"key":"…","value":"…","version":1}</c>, in one pass. A value that is
/// itself JSON has an escape sequence every few bytes, on which the general JSON reader is several times slower.
/// </summary>
internal static class PlainEntryLine
{
    /// <summary>Returns null if the line has any other form, or a <c>\u</c> escape sequence.</summary>
    public static BackupEntry? TryRead(ReadOnlySpan<byte> line, string keyspace)
    {
        if (!TrySkip(ref line, "{\"key\":\""u8)) return null;
        var bytes = GC.AllocateUninitializedArray<byte>(line.Length);
        return TryUnescape(ref line, bytes, out var keyLength) && TrySkip(ref line, ",\"value\":\""u8)
            && TryUnescape(ref line, bytes.AsSpan(keyLength), out var valueLength)
            && TrySkip(ref line, ",\"version\":"u8) && Utf8Parser.TryParse(line, out ulong version, out var digits)
            && line[digits..].SequenceEqual("}"u8)
            ? new BackupEntry(keyspace, bytes.AsMemory(0, keyLength), bytes.AsMemory(keyLength, valueLength), null,
                version)
            : null;
    }

    private static bool TrySkip(ref ReadOnlySpan<byte> line, ReadOnlySpan<byte> expected)
    {
        if (!line.StartsWith(expected)) return false;
        line = line[expected.Length..];
        return true;
    }

    /// <summary>
    /// Decodes the content of a JSON string, and moves past its closing quote. The target must be as long as the line.
    /// </summary>
    private static bool TryUnescape(ref ReadOnlySpan<byte> line, Span<byte> target, out int length)
    {
        var text = line;
        for (int read = 0, written = 0; read < text.Length;)
        {
            if (text.Length - read >= Vector128<byte>.Count)
            {
                // Copy a whole vector, but keep only the bytes before its first quote or backslash.
                var block = Vector128.Create(text[read..]);
                block.CopyTo(target[written..]);
                var special = Vector128.Equals(block, Vector128.Create((byte)'"'))
                    | Vector128.Equals(block, Vector128.Create((byte)'\\'));
                var plain =
                    BitOperations.TrailingZeroCount(special.ExtractMostSignificantBits() | 1u << Vector128<byte>.Count);
                read += plain;
                written += plain;
                if (plain == Vector128<byte>.Count) continue;
            }
            var next = text[read++];
            if (next == '"')
            {
                line = text[read..];
                length = written;
                return true;
            }
            if (next == '\\' && (read == text.Length || (next = Unescape(text[read++])) == 0)) break;
            target[written++] = next;
        }
        length = 0;
        return false;
    }

    /// <summary>Returns the character that a two-character escape sequence stands for, or 0 if it is unknown.</summary>
    private static byte Unescape(byte escaped) => (char)escaped switch
    {
        '"' or '\\' => escaped,
        'n' => (byte)'\n',
        'r' => (byte)'\r',
        't' => (byte)'\t',
        _ => 0,
    };
}
