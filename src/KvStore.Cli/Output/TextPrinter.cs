using System.Text;

namespace KvStore.Cli.Output;

/// <summary>
/// Prints a result as space-padded columns that suit both people and awk, unless the result provides its own text.
/// </summary>
internal static class TextPrinter
{
    public static void Print(CommandOutput result, CliConsole console)
    {
        if (result.Text is { } text)
        {
            console.Output.Write(new TerminalText(console).Block(text.Span));
            return;
        }
        var cells =
            result.Rows.Select(r => r.Select(Printers.Cell).ToArray())
                .Prepend(result.Columns.Select(c => c.ToUpperInvariant()).ToArray()).ToList();
        var widths = Enumerable.Range(0, result.Columns.Length).Select(c => cells.Max(r => r[c].Length)).ToArray();
        var lines = new StringBuilder();
        foreach (var row in cells)
        {
            var line = string.Join("  ", row.Select((cell, c) => cell.PadRight(widths[c]))).TrimEnd();
            lines.Append(line).Append('\n');
        }
        console.Write(lines.ToString());
    }
}
