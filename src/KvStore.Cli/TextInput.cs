using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>
/// The reader of every text that kvctl takes from standard input. While the input is being read, it removes a byte
/// order mark, converts UTF-16 and UTF-32 to UTF-8, and replaces each unquoted CR before the first LF with LF. Other
/// bytes are returned unchecked, because scripts may contain binary keys and values. That includes every other CR,
/// which is either data or white space at the end of a line.
/// </summary>
internal sealed class TextInput(Stream input)
{
    private readonly QuoteTracker _quotes = new();
    private Stream? _content;
    private Encoding? _declared;
    private bool _followsCarriageReturn;
    private bool _hasLineFeed;

    /// <summary>Returns the number of bytes read, which is 0 at the end of the input.</summary>
    /// <exception cref="TextInputException">The input contradicts its byte order mark, or needs one.</exception>
    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        if (_content is null) (_content, _declared) = await DecodeAsync(input, cancellationToken);
        try
        {
            while (await _content.ReadAsync(buffer, cancellationToken) is var read and > 0)
                if (ConvertLineEnds(buffer.Span[..read]) is var length and > 0) return length;
            return 0;
        }
        catch (DecoderFallbackException e) when (_declared is not null)
        {
            throw new TextInputException(TextDecoding.InvalidFor(_declared), e);
        }
    }

    /// <summary>Converts the line ends in place, and returns the new length.</summary>
    private int ConvertLineEnds(Span<byte> text)
    {
        var (read, length) = (0, 0);
        while (!_hasLineFeed && read < text.Length)
        {
            var next = text[read++];
            _quotes.Advance(next);
            var isConverted = next == '\r' && !_quotes.IsInQuotes;
            if (next != '\n' || !_followsCarriageReturn) text[length++] = isConverted ? (byte)'\n' : next;
            (_followsCarriageReturn, _hasLineFeed) = (isConverted, next == '\n');
        }
        text[read..].CopyTo(text[length..]);
        return length + text.Length - read;
    }

    /// <summary>
    /// Returns the text as UTF-8 with its original line ends, and the encoding that its byte order mark declares. The
    /// stream throws <see cref="DecoderFallbackException"/> if the text contradicts that mark.
    /// </summary>
    /// <exception cref="TextInputException">The input needs a byte order mark.</exception>
    public static async Task<(Stream Utf8, Encoding? Declared)> DecodeAsync(Stream input,
        CancellationToken cancellationToken)
    {
        var reader = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 1 << 16, leaveOpen: true));
        var start = (await reader.ReadAsync(cancellationToken)).Buffer;
        // Wait for more bytes only if they may belong to a byte order mark, so that a short typed line runs at once.
        if (start.FirstSpan is [0 or >= 0xEF, ..])
        {
            reader.AdvanceTo(start.Start);
            start = (await reader.ReadAtLeastAsync(TextDecoding.MarkBytesMax, cancellationToken)).Buffer;
        }
        var mark = start.Slice(0, Math.Min(start.Length, TextDecoding.MarkBytesMax)).ToArray();
        var declared = TextDecoding.DeclaredBy(mark);
        if (declared is null && mark is [0, ..] or [_, 0, ..]) throw new TextInputException(TextDecoding.HasNulBytes);
        reader.AdvanceTo(start.GetPosition(declared?.Preamble.Length ?? 0));
        return (declared is null or UTF8Encoding ? reader.AsStream()
            : Encoding.CreateTranscodingStream(reader.AsStream(), declared, Encoding.UTF8), declared);
    }
}
