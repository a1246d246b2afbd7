using KvStore.Protocol.Text;

namespace KvStore.Cli;

/// <summary>Reads standard input to its end, up to a size limit.</summary>
internal static class StandardInput
{
    /// <exception cref="CommandException">Standard input is closed or exceeds the limit.</exception>
    public static async Task<byte[]> ReadAsync(CliConsole console, int bytesMax, CancellationToken cancellationToken)
    {
        using var content = new MemoryStream();
        var chunk = new byte[64 << 10];
        // WaitAsync lets an interrupt abandon the read, because a read from a terminal or a pipe ignores the token.
        while (await console.Input.ReadAsync(chunk, cancellationToken).AsTask()
            .WaitAsync(cancellationToken) is var count and > 0)
        {
            if (content.Length + count > bytesMax) throw Unusable(InputLimits.Exceeded(bytesMax));
            content.Write(chunk, 0, count);
        }
        return content.ToArray();
    }

    /// <summary>Reads and decodes text.</summary>
    /// <exception cref="CommandException">As for <see cref="ReadAsync"/>, or the text is invalid.</exception>
    public static async Task<string> ReadTextAsync(CliConsole console, int bytesMax, Func<byte[], string> decode,
        CancellationToken cancellationToken)
    {
        try
        {
            return decode(await ReadAsync(console, bytesMax, cancellationToken));
        }
        catch (TextInputException e)
        {
            throw Unusable(e.Message);
        }
    }

    private static CommandException Unusable(string cause) =>
        new(ExitCode.Usage, $"standard input cannot be read: {cause}");
}
