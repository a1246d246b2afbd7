using System.Runtime.CompilerServices;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// A valid JSON text, in which a value is identified by the offset of its first byte. There is no tree and no list of
/// tokens, so the memory does not depend on the number of values, and an edit leaves all other bytes as they are.
/// </summary>
/// <param name="bytes">The text, which this object may change. Spare bytes may follow it.</param>
/// <param name="length">The length of the text.</param>
/// <param name="work">Counts the bytes that are scanned.</param>
internal class JsonText(byte[] bytes, int length, JsonWork work)
{
    private byte[] _bytes = bytes;

    public int Length { get; private set; } = length;

    public ReadOnlyMemory<byte> Memory => _bytes.AsMemory(0, Length);

    public ReadOnlySpan<byte> Span => _bytes.AsSpan(0, Length);

    public int Root => SkipWhitespace(0);

    public bool IsObject(int value) => _bytes[value] == '{';

    public bool IsArray(int value) => _bytes[value] == '[';

    public bool IsString(int value) => _bytes[value] == '"';

    public bool IsNull(int value) => _bytes[value] == 'n';

    public bool IsNumber(int value) => _bytes[value] is (byte)'-' or (>= (byte)'0' and <= (byte)'9');

    /// <summary>Whether an offset is that of a member or an element, and not of the closing bracket.</summary>
    public bool IsItem(int offset) => _bytes[offset] is not ((byte)']' or (byte)'}');

    /// <summary>Returns the offset of the first member or element, or of the closing bracket.</summary>
    public int FirstItem(int container) => SkipWhitespace(container + 1);

    /// <summary>Returns the offset of the item that follows a value's end, or of the closing bracket.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int NextItem(int valueEnd)
    {
        var next = SkipWhitespace(valueEnd);
        return _bytes[next] == ',' ? SkipWhitespace(next + 1) : next;
    }

    /// <summary>Returns the value of the member whose name starts at an offset.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int ValueOf(int member) => SkipWhitespace(SkipWhitespace(EndOfString(member)) + 1);

    public ReadOnlySpan<byte> BytesOf(int value) => Span[value..EndOf(value)];

    /// <summary>Returns the offset after a value's last byte.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int EndOf(int value)
    {
        if (IsObject(value) || IsArray(value)) return EndOfContainer(value);
        if (IsString(value)) return EndOfString(value);
        var (text, end) = (_bytes, value + 1);
        while (end < Length && text[end] is > (byte)' ' and not ((byte)',' or (byte)']' or (byte)'}')) end++;
        work.ScannedBytes += end - value;
        return end;
    }

    /// <summary>Returns the number of arrays and objects that are nested in each other within a value.</summary>
    public int DepthOf(int value) => IsObject(value) || IsArray(value) ? ScanContainer(value).Depth : 0;

    /// <summary>Replaces the bytes [start, end). The caller ensures that the text stays valid.</summary>
    /// <exception cref="UpdateRefusedException">The result is too large.</exception>
    public void Splice(int start, int end, ReadOnlySpan<byte> replacement)
    {
        var size = Length - (end - start) + replacement.Length;
        if (size > UpdateLimits.JsonBytesMax) throw new UpdateRefusedException(UpdateFailure.JsonTooLarge, size);
        if (size > _bytes.Length) Array.Resize(ref _bytes, size + size / 8);
        Span[end..].CopyTo(_bytes.AsSpan(start + replacement.Length));
        replacement.CopyTo(_bytes.AsSpan(start));
        Length = size;
    }

    protected virtual int EndOfContainer(int container) => ScanContainer(container).End;

    private (int End, int Depth) ScanContainer(int container)
    {
        var (text, end, depth, deepest) = (_bytes, container + 1, 1, 1);
        while (depth > 0)
        {
            var next = text[end++];
            // Setting bit 5 turns square brackets into braces.
            if ((next | 0x20) == '{') deepest = Math.Max(deepest, ++depth);
            else if ((next | 0x20) == '}') depth--;
            else if (next == '"') end = SkipString(text, end);
        }
        work.ScannedBytes += end - container;
        return (end, deepest);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int EndOfString(int value)
    {
        var end = SkipString(_bytes, value + 1);
        work.ScannedBytes += end - value;
        return end;
    }

    /// <summary>Returns the offset after the closing quote of the string that contains an offset.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int SkipString(byte[] text, int offset)
    {
        for (byte next; (next = text[offset++]) != '"';)
            if (next == '\\') offset++;
        return offset;
    }

    /// <summary>Whitespace is always followed by another byte here, and no other byte is as low as a space.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int SkipWhitespace(int offset)
    {
        while (_bytes[offset] <= ' ') offset++;
        return offset;
    }
}
