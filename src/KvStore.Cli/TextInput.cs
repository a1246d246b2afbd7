using KvStore.Cli.Streams;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>
/// The reader of every text that kvctl takes from standard input. It replaces each unquoted CR before the first LF with
/// LF. Every other CR is either data or white space at the end of a line.
/// </summary>
/// <param name="input">The bytes of a <see cref="DecodedStream"/>.</param>
internal sealed class TextInput(Stream input)
{
    private readonly QuoteTracker _quotes = new();
    private bool _followsCarriageReturn;
    private bool _hasLineFeed;

    /// <summary>Returns the number of bytes read, which is 0 at the end of the input.</summary>
    /// <exception cref="TextInputException">The input cannot be decoded.</exception>
    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        while (await input.ReadAsync(buffer, cancellationToken) is var read and > 0)
            if (ConvertLineEnds(buffer.Span[..read]) is var length and > 0) return length;
        return 0;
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
}
