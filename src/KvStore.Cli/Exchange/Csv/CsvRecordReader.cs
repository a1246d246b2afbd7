using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.RegularExpressions;
using nietras.SeparatedValues;

namespace KvStore.Cli.Exchange.Csv;

/// <summary>Reads each row of a CSV file as a JSON object whose fields are the columns.</summary>
/// <param name="inform">Receives a notice about lines that are skipped or suspicious.</param>
internal sealed partial class CsvRecordReader(KeyTemplate key, CsvOptions options, Action<string> inform)
{
    /// <summary>
    /// Marks invalid bytes, so that the error can name their row. Unicode reserves this code point for internal use.
    /// </summary>
    private const string Undecodable = "\uFFFF";

    private const int TotalsReportedMax = 10;

    public static readonly Encoding Decoding = Encoding.GetEncoding(Encoding.UTF8.CodePage,
        EncoderFallback.ExceptionFallback, new DecoderReplacementFallback(Undecodable));

    private readonly CellConverter _cells = new(options);
    private int _totals;

    public static bool IsUndecodable(string text) => text.Contains(Undecodable, StringComparison.Ordinal);

    /// <param name="input">The text as UTF-8.</param>
    /// <exception cref="CommandException">The input is invalid. The message identifies the line.</exception>
    public async IAsyncEnumerable<EntryLine> ReadAsync(PipeReader input,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var header = await FindHeaderAsync(input, cancellationToken);
        using var text = new StreamReader(input.AsStream(), Decoding, detectEncodingFromByteOrderMarks: false, 1 << 16);
        using var rows = await CsvCell.ReaderOptions(header.Delimiter).FromAsync(text, cancellationToken);
        for (long line = header.Line; await MoveNextAsync(rows, line, cancellationToken); line = NextLine(rows, header))
        {
            if (line > header.Line && EntryOf(CsvCell.RowOf(rows), header, line) is { } entry) yield return entry;
        }
    }

    /// <summary>The library counts from the header. Its LineNumberFrom is wrong for the first row.</summary>
    private static long NextLine(SepReader rows, CsvHeader header) => header.Line - 1L + rows.Current.LineNumberToExcl;

    private static CommandException Bad(long line, string cause) => new(ExitCode.Error, $"line {line}: {cause}");

    private static async ValueTask<bool> MoveNextAsync(SepReader rows, long line, CancellationToken cancellationToken)
    {
        try
        {
            return await rows.MoveNextAsync(cancellationToken);
        }
        catch (NotSupportedException)
        {
            throw Bad(line, "a quote is not closed, or the row is longer than 16 million characters");
        }
    }

    /// <summary>Checks the header, and consumes the input above it.</summary>
    private async Task<CsvHeader> FindHeaderAsync(PipeReader input, CancellationToken cancellationToken)
    {
        var buffer = (await input.ReadAtLeastAsync(CsvHeader.SearchBytes, cancellationToken)).Buffer;
        var start = buffer.ToArray();
        var header = CsvHeader.Find(start, key.Fields, options.Delimiter);
        input.AdvanceTo(buffer.GetPosition(header.Offset));
        var names = header.Names.Where(name => name.Length > 0).ToList();
        if (names.Exists(IsUndecodable)) throw Bad(header.Line, CompactJson.NotUtf8);
        if (names.CountBy(name => name).FirstOrDefault(name => name.Value > 1).Key is { } repeated)
            throw Bad(header.Line, $"the header has the column '{Excerpt.Of(repeated)}' twice; rename one of them");
        if (options.Types.Keys.FirstOrDefault(name => !names.Contains(name)) is { } unknown)
            throw Bad(header.Line,
                $"the header has no column '{unknown}' for --type; it has {KeyTemplate.List(names)}");
        if (start.AsSpan(0, header.Offset).ContainsAnyExcept(" \t\r\n,;"u8))
            inform($"the header is in line {header.Line}, and the lines above it are skipped");
        return header;
    }

    /// <summary>Returns null for an empty row, and for the header of another file that was appended.</summary>
    private EntryLine? EntryOf(CsvCell[]? row, CsvHeader header, long line)
    {
        if (row is null)
            throw Bad(line, "a quote is misplaced or not closed. A cell that contains a quote must be enclosed in "
                + "quotes, and its own quotes must be doubled, as in \"5\"\" disk\"");
        var names = header.Names;
        if (Array.TrueForAll(row, IsBlank)) return null;
        if (row.Select(cell => cell.Text.TrimStart('\uFEFF').Trim()).SequenceEqual(names))
        {
            inform($"line {line} repeats the header, and is skipped");
            return null;
        }
        if (Array.Exists(row, cell => IsUndecodable(cell.Text))) throw Bad(line, CompactJson.NotUtf8);
        if (names.Skip(row.Length).Any(name => name.Length > 0) || !row.Skip(names.Length).All(IsBlank))
            throw Bad(line, $"the row has {row.Length} {(row.Length == 1 ? "cell" : "cells")}, but the header has "
                + $"{names.Length}. " + (row.Length > names.Length
                    ? "Enclose a cell that contains the delimiter in quotes"
                    : $"Complete or remove the row, which starts with '{Excerpt.Of(row[0].Text)}'"));
        try
        {
            var entry = key.EntryOf(RecordOf(row, header), line);
            ReportTotal(row, line);
            return entry;
        }
        catch (FormatException e)
        {
            throw Bad(line, e.Message);
        }
    }

    /// <summary>The row is not skipped, because a customer or a product can have the name Total too.</summary>
    private void ReportTotal(CsvCell[] row, long line)
    {
        var label = Array.Find(row, cell => !IsBlank(cell)).Text.Trim();
        if (TotalLabel().IsMatch(label) && ++_totals <= TotalsReportedMax)
            inform($"line {line} starts with '{label}', and is imported as a record. If it is a sum of other rows, "
                + "remove it from the input and delete its key");
    }

    [GeneratedRegex(@"^((grand |sub-?)?totals?|sum):?\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex TotalLabel();

    private static bool IsBlank(CsvCell cell) => string.IsNullOrWhiteSpace(cell.Text);

    private byte[] RecordOf(CsvCell[] row, CsvHeader header) => CompactJson.Of(json =>
    {
        json.WriteStartObject();
        foreach (var (index, (name, cell)) in header.Names.Zip(row).Index())
        {
            if (name.Length > 0)
                _cells.Write(name, header.IsPadded && !cell.IsQuoted ? cell with { Text = cell.Text.Trim(' ') } : cell,
                    json);
            else if (!IsBlank(cell))
                throw new FormatException($"column {index + 1} has a value, but no name in the header; add a name");
        }
        json.WriteEndObject();
    });
}
