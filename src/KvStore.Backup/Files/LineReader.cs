namespace KvStore.Backup.Files;

/// <summary>Splits a stream into newline-terminated lines, holding one line at a time.</summary>
internal sealed class LineReader(Stream input, int lineBytesMax)
{
    private byte[] _buffer = new byte[1 << 17];
    private int _start;
    private int _end;

    /// <summary>Returns the next line, which is valid until the next call, or null at the end of the stream.</summary>
    /// <exception cref="InvalidDataException">A line is too long, or the last line is not terminated.</exception>
    public ReadOnlyMemory<byte>? Next()
    {
        int length;
        while ((length = _buffer.AsSpan(_start.._end).IndexOf((byte)'\n')) < 0)
            if (!Fill())
                return _start == _end ? null : throw new InvalidDataException("The last line is truncated.");
        var line = _buffer.AsMemory(_start, length);
        _start += length + 1;
        return line;
    }

    private bool Fill()
    {
        _buffer.AsSpan(_start.._end).CopyTo(_buffer);
        (_start, _end) = (0, _end - _start);
        if (_end == _buffer.Length)
        {
            if (_end >= lineBytesMax)
                throw new InvalidDataException($"A line is longer than {lineBytesMax >> 20} MiB.");
            Array.Resize(ref _buffer, _end * 2);
        }
        var read = input.ReadAtLeast(_buffer.AsSpan(_end), _buffer.Length - _end, throwOnEndOfStream: false);
        _end += read;
        return read > 0;
    }
}
