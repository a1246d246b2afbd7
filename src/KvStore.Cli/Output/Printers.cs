using System.Globalization;
using System.Text;
using KvStore.Shared.Text;

namespace KvStore.Cli.Output;

/// <summary>Selects the printer for an output format, and formats values as text.</summary>
internal static class Printers
{
    public static void Print(CommandOutput result, OutputFormat format, CliConsole console)
    {
        switch (format)
        {
            case OutputFormat.Json: JsonPrinter.Print(result, console); break;
            case OutputFormat.Table: TablePrinter.Print(result, console); break;
            default: TextPrinter.Print(result, console); break;
        }
    }

    /// <summary>
    /// Formats a field as text. Bytes that are not valid UTF-8 are shown in hexadecimal with the prefix 0x.
    /// </summary>
    public static string Show(object? value) => value switch
    {
        null => "",
        bool b => b ? "yes" : "no",
        ReadOnlyMemory<byte> bytes => AsText(bytes.Span) ?? $"0x{Convert.ToHexStringLower(bytes.Span)}",
        CommandOutput inner => string.Join("; ", inner.Rows.Select(row => string.Join(' ', row.Select(Show)))),
        IFormattable f => f.ToString(null, CultureInfo.InvariantCulture),
        _ => value.ToString() ?? "",
    };

    /// <summary>
    /// Formats a table cell. Control characters are always escaped, so that a value cannot forge extra rows.
    /// </summary>
    public static string Cell(object? value) => ControlCharacters.Escape(Show(value));

    public static string? AsText(ReadOnlySpan<byte> bytes) =>
        System.Text.Unicode.Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : null;
}
