using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using KvStore.Protocol.Text;

namespace KvStore.Cli.Exchange;

/// <summary>Applies <see cref="TextDecoding.ToUtf8"/> to an input of any length while it is being read.</summary>
internal sealed class Utf8Input(Stream input)
{
    private Stream? _content;
    private Encoding? _declared;

    /// <summary>Returns the number of bytes read, which is 0 at the end of the input.</summary>
    /// <exception cref="TextInputException">The input contradicts its byte order mark.</exception>
    public async Task<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        _content ??= await OpenAsync(cancellationToken);
        try
        {
            return await _content.ReadAsync(buffer, cancellationToken);
        }
        catch (DecoderFallbackException e)
        {
            throw new TextInputException(TextDecoding.InvalidFor(_declared!), e);
        }
    }

    private async Task<Stream> OpenAsync(CancellationToken cancellationToken)
    {
        var reader = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 1 << 16, leaveOpen: true));
        var start =
            (await reader.ReadAtLeastAsync(TextDecoding.MarkBytesMax, cancellationToken)).Buffer;
        _declared =
            TextDecoding.DeclaredBy(start.Slice(0, Math.Min(start.Length, TextDecoding.MarkBytesMax)).ToArray());
        reader.AdvanceTo(start.GetPosition(_declared?.Preamble.Length ?? 0));
        return _declared is null or UTF8Encoding
            ? reader.AsStream() : Encoding.CreateTranscodingStream(reader.AsStream(), _declared, Encoding.UTF8);
    }
}
