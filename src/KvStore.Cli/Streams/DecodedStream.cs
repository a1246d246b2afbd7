using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli.Streams;

/// <summary>
/// Reads a text as UTF-8, without its byte order mark. Reads are asynchronous, and throw
/// <see cref="TextInputException"/> at invalid bytes. The input stays open.
/// </summary>
internal sealed class DecodedStream : Stream
{
    private const int ChunkLength = 1 << 16;

    private readonly StreamReader _reader;
    private readonly Content _content;
    private readonly char[] _chars = new char[ChunkLength];
    private readonly byte[] _bytes = new byte[Encoding.UTF8.GetMaxByteCount(ChunkLength)];

    /// <summary>Null until the reader has chosen its encoding.</summary>
    private Encoder? _encoder;
    private Memory<byte> _unread;
    private long _lineFeeds;
    private long _carriageReturns;

    private DecodedStream(Stream input, Encoding encoding, Content content)
    {
        _reader =
            new StreamReader(input, encoding, detectEncodingFromByteOrderMarks: true, ChunkLength, leaveOpen: true);
        _content = content;
    }

    private enum Content { Import, Script }

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <param name="encoding">The encoding of an input without a byte order mark.</param>
    public static DecodedStream OfImport(Stream input, Encoding encoding) => new(input, encoding, Content.Import);

    /// <summary>
    /// A script may contain binary keys and values. Without a byte order mark, it therefore passes through Latin-1,
    /// which preserves every byte.
    /// </summary>
    public static DecodedStream OfScript(Stream input) => new(input, Encoding.Latin1, Content.Script);

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (_unread.IsEmpty)
        {
            var count = await _reader.ReadAsync(_chars, cancellationToken);

            // Only a synchronous read reports that the input ends within a character.
            if (count == 0 && !_reader.CurrentEncoding.IsSingleByte) count = _reader.Read(_chars);
            if (count == 0) return 0;

            _unread = Encode(_chars.AsSpan(0, count));
        }

        var length = Math.Min(buffer.Length, _unread.Length);
        _unread[..length].CopyTo(buffer);
        _unread = _unread[length..];
        return length;
    }

    public override void Flush()
    {
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    private Memory<byte> Encode(ReadOnlySpan<char> text)
    {
        var encoding = _reader.CurrentEncoding;
        if (_encoder is null && text is ['\0', ..] or [_, '\0', ..])
            throw new TextInputException(TextDecoding.HasNulBytes);

        var invalidAt = IndexOfInvalid(text, encoding);
        var valid = invalidAt < 0 ? text : text[..invalidAt];
        _lineFeeds += valid.Count('\n');
        _carriageReturns += valid.Count('\r');
        if (invalidAt >= 0)
        {
            var line = 1 + (_lineFeeds > 0 ? _lineFeeds : _carriageReturns);
            throw new TextInputException($"{TextDecoding.DescribeInvalid(encoding, line)}; {RemedyFor(encoding)}");
        }

        var isBinary = _content == Content.Script && encoding.IsSingleByte;
        _encoder ??= (isBinary ? Encoding.Latin1 : Encoding.UTF8).GetEncoder();
        return _bytes.AsMemory(0, _encoder.GetBytes(text, _bytes, flush: false));
    }

    private int IndexOfInvalid(ReadOnlySpan<char> text, Encoding encoding)
    {
        var marked = text.IndexOf(TextDecoding.InvalidOf(encoding));
        if (marked >= 0 || _content == Content.Script || !encoding.IsSingleByte) return marked;

        // A code page decodes a byte that has no character as a control code.
        return text.IndexOfAnyInRange('\u0080', '\u009F');
    }

    private string RemedyFor(Encoding encoding)
    {
        if (_content == Content.Script) return "save the text as UTF-8 without a byte order mark";

        return TextDecoding.InvalidOf(encoding) == TextDecoding.Invalid
            ? "specify the encoding of the file, such as --encoding windows-1252 for Excel's CSV in Western Europe "
                + "and the Americas, or save the file as UTF-8"
            : $"correct the line, or specify --encoding {encoding.WebName} to accept that character";
    }
}
