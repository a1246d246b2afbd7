using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using nietras.SeparatedValues;

namespace KvStore.Cli.Exchange.Csv;

/// <summary>Reads each row of a CSV file as a JSON object whose fields are the columns.</summary>
/// <param name="inform">Receives a notice about lines that are skipped or suspicious.</param>
internal sealed class CsvRecordReader(KeyTemplate key, CsvOptions options, Action<string> inform)
{
    private const int NotesReportedMax = 10;

    private readonly CsvEscape _escape = options.Escape ?? CsvEscape.Quotes;
    private readonly HashSet<int> _reportedUnnamedColumns = [];
    private CellConverter _cells = new(options);
    private long _records;
    private int _notes;

    /// <param name="input">The text as UTF-8.</param>
    /// <exception cref="CommandException">The input is invalid. The message identifies the line.</exception>
    public async IAsyncEnumerable<EntryLine> ReadAsync(PipeReader input,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var header = await FindHeaderAsync(input, cancellationToken);
        using var text =
            new StreamReader(input.AsStream(), Encoding.UTF8, detectEncodingFromByteOrderMarks: false, 1 << 16);
        using var prepared = CsvCell.Prepare(text, header.Delimiter, _escape);
        using var rows = await CsvCell.ReaderOptions(header.Delimiter, _escape).FromAsync(prepared, cancellationToken);
        for (long line = header.Line; await MoveNextAsync(rows, line, cancellationToken); line = NextLine(rows, header))
        {
            if (line > header.Line && EntryOf(CsvCell.RowOf(rows, _escape), header, line) is { } entry)
                yield return entry;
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
        var buffer = (await input.ReadAtLeastAsync(HeaderSearch.SearchBytes, cancellationToken)).Buffer;
        var start = buffer.ToArray();
        var header = new HeaderSearch(key.Fields, options).Find(start);
        input.AdvanceTo(buffer.GetPosition(header.Offset));
        var names = header.Fields.Where(name => name.Length > 0).ToList();
        if (names.CountBy(name => name).FirstOrDefault(name => name.Value > 1).Key is { } repeated)
            throw Bad(header.Line, $"the header has the column '{Excerpt.Of(repeated)}' twice; rename one of them");
        _cells = new CellConverter(options with { Types = TypesByColumn(names, header.Line) });
        if (options.HeaderLine is null && start.AsSpan(0, header.Offset).ContainsAnyExcept(" \t\r\n,;"u8))
            inform($"the header is in line {header.Line}, and the lines above it are skipped");
        return header;
    }

    private Dictionary<string, ColumnType> TypesByColumn(List<string> names, int line)
    {
        Dictionary<string, ColumnType> types = [];
        foreach (var (wanted, type) in options.Types)
        {
            var column = FieldNames.Match(wanted, names)
                ?? throw Bad(line, $"the header has no column '{wanted}' for --type; it has {KeyTemplate.List(names)}");
            if (!types.TryAdd(column, type)) throw Bad(line, $"--type names the column '{column}' twice");
        }

        return types;
    }

    /// <summary>Returns null for an empty row, and for decoration such as the header of an appended file.</summary>
    private EntryLine? EntryOf(CsvCell[]? row, CsvHeader header, long line)
    {
        if (row is null)
            throw Bad(line, _escape == CsvEscape.Backslash ? BackslashEscapes.Invalid
                : "a quote is misplaced or not closed. A cell that starts with a quote must end with one, and its own "
                + "quotes must be doubled, as in \"5\"\" disk\". If all quotes are text, specify --escape none, or "
                + "--escape backslash for PostgreSQL's text format");
        var names = header.Names;
        if (Array.TrueForAll(row, cell => cell.IsBlank)) return null;
        if (RowDecoration.Certain(row, header, _records) is { } decoration)
        {
            inform($"line {line} {decoration}, and is skipped");
            return null;
        }
        if (header.NamedColumns > 1 && RowDecoration.HasNamesOf(row, header))
        {
            const string Reordered = "repeats the header with its columns in another order";
            if (options.HeaderLine is null)
                throw Bad(line, $"the row {Reordered}. Import each table separately, or specify --header-line "
                    + $"{header.Line} if the row is a record");
            inform($"line {line} {Reordered}, and is imported as a record");
        }
        if (options.TotalRows == TotalRowPolicy.Skip && RowDecoration.MayBeTotal(row))
        {
            inform($"line {line} is a sum of other rows, and is skipped");
            return null;
        }
        RefuseEscapes(row, header.Delimiter, line);
        if (names.Skip(row.Length).Any(name => name.Length > 0) || !row.Skip(names.Length).All(cell => cell.IsBlank))
            throw Bad(line, $"the row has {row.Length} {(row.Length == 1 ? "cell" : "cells")}, but the header has "
                + $"{names.Length}. " + (row.Length > names.Length
                    ? "Enclose a cell that contains the delimiter in quotes"
                    : $"Complete or remove the row, which starts with '{Excerpt.Of(row[0].Text)}'"));
        try
        {
            var entry = key.EntryOf(RecordOf(row, header), line);
            RefuseTotal(row, line);
            ReportSuspect(row, header, line);
            _records++;
            return entry;
        }
        catch (FormatException e)
        {
            throw Bad(line, e.Message);
        }
    }

    private void ReportSuspect(CsvCell[] row, CsvHeader header, long line)
    {
        if (_records == 0 && options.HeaderLine is null && key.Fields.All(row.Select(CsvHeader.NameOf).Contains))
            inform($"line {line} has the columns of --key too, and is imported as a record. If it is the header, "
                + $"specify --header-line {line}");
        if (RowDecoration.MayBeNote(row, header) && ++_notes <= NotesReportedMax)
            inform($"line {line} starts with '{Excerpt.Of(RowDecoration.LabelOf(row))}', and is imported as a record. "
                + "If it is a note, remove it from the input and delete its key");
    }

    private void RefuseTotal(CsvCell[] row, long line)
    {
        if (options.TotalRows == TotalRowPolicy.Stop && RowDecoration.MayBeTotal(row))
            throw Bad(line, $"the row starts with '{RowDecoration.LabelOf(row)}', and may be a sum of other rows. "
                + "Specify --on-total skip, or --on-total import if it is a record; see the upgrade steps of 0.10.0");
    }

    /// <summary>
    /// Refuses a cell that may have PostgreSQL's escapes. The content cannot decide, because <c>C:\new</c> is valid in
    /// both formats.
    /// </summary>
    private void RefuseEscapes(CsvCell[] row, char delimiter, long line)
    {
        if (options.Escape is not null) return;
        foreach (var cell in row)
        {
            if (!BackslashEscapes.MayBeIn(cell.Text) || cell.Text == options.Null) continue;
            // COPY uses tabs by default. With other delimiters, a quoted cell or a Windows path indicates plain CSV.
            if (delimiter != '\t' && (cell.IsQuoted || cell.Text is [_, ':', '\\', not '\\', ..])) continue;
            throw Bad(line, $"the backslashes of '{Excerpt.Of(cell.Text)}' may be escapes, as in the default output of "
                + @"psql's \copy. If they are, repeat the import with --escape backslash. "
                + (cell.Text == @"\N" ? @"If only \N is special, specify --null '\N'. " : "")
                + "If they are text, specify --escape quotes; see the upgrade steps of 0.10.0");
        }
    }

    private byte[] RecordOf(CsvCell[] row, CsvHeader header) => CompactJson.Of(json =>
    {
        json.WriteStartObject();
        foreach (var (index, (field, cell)) in header.Fields.Zip(row).Index())
        {
            if (header.Names[index].Length == 0)
            {
                if (cell.IsBlank) continue;
                if (field.Length == 0)
                    throw new FormatException($"column {index + 1} has a value, but no name in the header; add a name");
                if (_reportedUnnamedColumns.Add(index))
                    inform($"column {index + 1} has no name in the header, so it is stored as the field '{field}'");
            }
            _cells.Write(field, header.IsPadded && !cell.IsQuoted ? cell with { Text = cell.Text.Trim(' ') } : cell,
                json);
        }
        json.WriteEndObject();
    });
}
