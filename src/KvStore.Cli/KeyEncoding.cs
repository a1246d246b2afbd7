using System.Text;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>The encoding of keys in arguments and output.</summary>
internal enum KeyEncoding
{
    /// <summary>The raw bytes, even if they are not valid UTF-8.</summary>
    Utf8,
    Hex,
    Base64,
}

internal static class KeyEncodings
{
    /// <exception cref="CommandException">The text is not valid in this encoding.</exception>
    public static KvBytes Read(this KeyEncoding encoding, string text)
    {
        try
        {
            return encoding switch
            {
                KeyEncoding.Hex => Convert.FromHexString(text),
                KeyEncoding.Base64 => Convert.FromBase64String(text),
                _ => ByteText.Bytes(text),
            };
        }
        catch (FormatException)
        {
            throw new CommandException(ExitCode.Usage,
                $"key '{text}' is not valid for --key-encoding {encoding.ToString().ToLowerInvariant()}");
        }
    }

    /// <summary>Encodes a key for output.</summary>
    public static ReadOnlyMemory<byte> Write(this KeyEncoding encoding, KvBytes key) => encoding switch
    {
        KeyEncoding.Hex => Encoding.ASCII.GetBytes(Convert.ToHexStringLower(key.Memory.Span)),
        KeyEncoding.Base64 => Encoding.ASCII.GetBytes(Convert.ToBase64String(key.Memory.Span)),
        _ => key.Memory,
    };
}
