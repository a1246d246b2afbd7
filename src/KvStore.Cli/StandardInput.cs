using KvStore.Cli.Streams;
using KvStore.Shared.Text;

namespace KvStore.Cli;

/// <summary>Reads standard input, up to a size limit. All methods throw <see cref="CommandException"/>.</summary>
internal static class StandardInput
{
    private const int ChunkBytes = 64 << 10;

    private delegate ValueTask<int> ChunkReader(Memory<byte> buffer, CancellationToken cancellationToken);

    /// <summary>Reads a value, byte for byte.</summary>
    public static Task<byte[]> ReadAsync(CliConsole console, int bytesMax, CancellationToken cancellationToken) =>
        ReadToEndAsync(console.Input.ReadAsync, bytesMax, cancellationToken);

    /// <summary>Reads a text, as <see cref="TextInput"/> converts it.</summary>
    public static Task<byte[]> ReadTextAsync(CliConsole console, int bytesMax, CancellationToken cancellationToken) =>
        ReadToEndAsync(TextOf(console).ReadAsync, bytesMax, cancellationToken);

    /// <summary>Reads a text, and returns each line as a <see cref="ByteText"/> as soon as it is complete.</summary>
    public static async IAsyncEnumerable<string> ReadLinesAsync(CliConsole console, int lineBytesMax)
    {
        var (input, chunk, line) = (TextOf(console), new byte[ChunkBytes], new List<byte>());
        while (await ReadChunkAsync(input.ReadAsync, chunk, CancellationToken.None) is var count and > 0)
        {
            for (var i = 0; i < count; i++)
            {
                if (chunk[i] == '\n') yield return TakeLine();
                else if (line.Count < lineBytesMax) line.Add(chunk[i]);
                else
                    throw new CommandException(ExitCode.Usage,
                        $"a line cannot be read: {InputLimits.Exceeded(lineBytesMax)}");
            }
        }
        if (line.Count > 0) yield return TakeLine();

        // Files that were concatenated have their byte order marks at the start of later lines.
        string TakeLine()
        {
            var text = ByteText.Of([.. line]).TrimStart('\uFEFF');
            line.Clear();
            return text;
        }
    }

    public static CommandException Unusable(string cause) =>
        new(ExitCode.Usage, $"standard input cannot be read: {cause}");

    private static TextInput TextOf(CliConsole console) => new(DecodedStream.OfScript(console.Input));

    private static async Task<byte[]> ReadToEndAsync(ChunkReader read, int bytesMax,
        CancellationToken cancellationToken)
    {
        using var content = new MemoryStream();
        var chunk = new byte[ChunkBytes];
        while (await ReadChunkAsync(read, chunk, cancellationToken) is var count and > 0)
        {
            if (content.Length + count > bytesMax) throw Unusable(InputLimits.Exceeded(bytesMax));
            content.Write(chunk, 0, count);
        }
        return content.ToArray();
    }

    private static async Task<int> ReadChunkAsync(ChunkReader read, byte[] chunk, CancellationToken cancellationToken)
    {
        try
        {
            // WaitAsync lets an interrupt abandon the read, because a read from a terminal or a pipe ignores the token.
            return await read(chunk, cancellationToken).AsTask().WaitAsync(cancellationToken);
        }
        catch (TextInputException e)
        {
            throw Unusable(e.Message);
        }
    }
}
