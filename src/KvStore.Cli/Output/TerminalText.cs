using System.Text;
using KvStore.Cli.Streams;
using KvStore.Shared.Text;

namespace KvStore.Cli.Output;

/// <summary>Escapes stored bytes for a terminal. A pipe or a file receives them unchanged.</summary>
internal readonly struct TerminalText(CliConsole console)
{
    private readonly bool _isTerminal = console.Output is IOutputDevice { IsTerminal: true };

    /// <summary>
    /// Escapes one field of a row. Line feeds and tabs are escaped too, because they would look like additional rows or
    /// columns.
    /// </summary>
    public ReadOnlySpan<byte> Field(ReadOnlySpan<byte> bytes) =>
        _isTerminal ? Encoding.UTF8.GetBytes(ControlCharacters.Escape(Decode(bytes))) : bytes;

    /// <inheritdoc cref="Field(ReadOnlySpan{byte})"/>
    public string Field(string text) => _isTerminal ? ControlCharacters.Escape(text) : text;

    /// <summary>
    /// Escapes text that is a command's whole output, such as one value. Line feeds and tabs are kept.
    /// </summary>
    public ReadOnlySpan<byte> Block(ReadOnlySpan<byte> bytes) =>
        _isTerminal ? Encoding.UTF8.GetBytes(ControlCharacters.EscapeKeepingLayout(Decode(bytes))) : bytes;

    /// <summary>
    /// Decodes UTF-8. Invalid bytes become <c>\xHH</c>, because some terminals interpret them as control characters.
    /// </summary>
    private static string Decode(ReadOnlySpan<byte> bytes)
    {
        var text = new StringBuilder(bytes.Length);
        for (int length; !bytes.IsEmpty; bytes = bytes[length..])
        {
            if (Rune.DecodeFromUtf8(bytes, out var rune, out length) == System.Buffers.OperationStatus.Done)
                text.Append(rune.ToString());
            else
                foreach (var invalid in bytes[..length]) text.Append(@"\x").Append(Convert.ToHexStringLower([invalid]));
        }
        return text.ToString();
    }
}
