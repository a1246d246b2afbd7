using System.Text;

namespace KvStore.Cli.Exchange.Csv;

/// <summary>
/// Finds the header of a CSV file, which is its first row that has the columns of the key. This rule finds the
/// delimiter too, and skips titles. A record can contain the same words, so the row is refused if a line above it could
/// be its header and the row looks like those below it.
/// </summary>
/// <param name="columns">The columns of the key.</param>
internal sealed class HeaderSearch(IReadOnlyList<string> columns, CsvOptions options)
{
    /// <summary>The header must end within this part of the input.</summary>
    public const int SearchBytes = 256 << 10;

    private const int SearchLines = 100;

    /// <summary>Each line that was examined and is not blank, once per delimiter.</summary>
    private readonly List<CsvHeader> _above = [];
    private int _lastBlankLine;

    /// <param name="start">The first <see cref="SearchBytes"/> of the input, as UTF-8.</param>
    /// <exception cref="CommandException">No row has these columns, or that row may be a record.</exception>
    public CsvHeader Find(ReadOnlySpan<byte> start)
    {
        for (int offset = 0, line = 1; offset < start.Length && line <= (options.HeaderLine ?? SearchLines); line++)
        {
            var rest = start[offset..];
            if (line == (options.HeaderLine ?? line)
                && Examine(Encoding.UTF8.GetString(rest), offset, line) is { } found)
                return found;
            var end = rest.IndexOfAny("\r\n"u8);
            offset += end < 0 ? rest.Length : end + (rest[end..].StartsWith("\r\n"u8) ? 2 : 1);
        }

        if (ColumnsInAnotherCase() is { } spelled) return new HeaderSearch(spelled, options).Find(start);

        var widest = _above.MaxBy(header => header.NamedColumns);
        throw new CommandException(ExitCode.Error,
            $"the CSV input has no header with the columns of --key, which are {KeyTemplate.List(columns)}."
                + (widest is null ? "" : $" Line {widest.Line} has {KeyTemplate.List(widest.Names)}.")
                + " Correct --key or --delimiter, specify --header-line, or add a header");
    }

    /// <summary>Returns the columns of the key as the first line spells them that has them in any case.</summary>
    private List<string>? ColumnsInAnotherCase() => _above
        .Select(line => columns.Select(column => FieldNames.Match(column, line.Names)).OfType<string>().ToList())
        .FirstOrDefault(spelled => spelled.Count == columns.Count && !spelled.SequenceEqual(columns));

    private CsvHeader? Examine(string text, int offset, int line)
    {
        var escape = options.Escape ?? CsvEscape.Quotes;
        var readings = (options.Delimiter?.ToString() ?? ",;\t|")
            .Select(delimiter => CsvHeader.Read(text, offset, line, delimiter, escape))
            .OfType<CsvHeader>().OrderByDescending(header => header.Names.Length).ToList();
        // Further down, any row with an empty first cell would have a column1.
        var found = readings.Find(header => columns.All((_above.Count == 0 ? header.Fields : header.Names).Contains));
        if (found is null)
        {
            if (readings.Exists(header => header.NamedColumns == 0)) _lastBlankLine = line;
            else _above.AddRange(readings);
            return null;
        }

        if (_above.Count == 0 || TableOf(found, readings, new RowSample(text, found, escape)) is not { } table)
            return found;
        throw new CommandException(ExitCode.Error, $"line {line} has the columns of --key, but may be a record of the "
            + $"table that starts in line {table.Line} with {KeyTemplate.List(table.Names)}. Correct --key, or specify "
            + $"--header-line {line} if line {line} is the header");
    }

    /// <summary>Returns the header of a table that may have the found line as a record, or null.</summary>
    /// <param name="readings">The found line with each delimiter.</param>
    private CsvHeader? TableOf(CsvHeader found, List<CsvHeader> readings, RowSample below)
    {
        // A list of codes is a table even if its first line reads like a title, as "Language code" does.
        var hasCodes = columns.All(below.HasCodesIn);
        var rows = readings.FindAll(row => row.Delimiter == found.Delimiter || row.Names.Length > 1);
        var tableLines = _above.FindAll(upper => rows.Exists(row =>
            MayBeHeaderOf(upper, row) && (hasCodes || !(IsTitle(upper, row) || IsProperty(upper, row)))));

        // Two lines with several columns are a header and a record, whatever the records below look like.
        var followsRecord = found.Names.Length > 1 && tableLines.DistinctBy(upper => upper.Line).Count() > 1;
        return followsRecord || !below.DiffersFromHeader(columns) ? tableLines.FirstOrDefault() : null;
    }

    private bool MayBeHeaderOf(CsvHeader upper, CsvHeader row)
    {
        if (upper.Delimiter != row.Delimiter || IsRemark(upper, row)) return false;
        // A title leaves most columns empty. A header leaves only the first one empty, if it is an index.
        var namesEachValue = row.Names.Index().Skip(1)
            .All(cell => cell.Item.Length == 0 || upper.Names.ElementAtOrDefault(cell.Index) is { Length: > 0 });
        var isWider = row.Names.Length > 1 && upper.Width > row.Names.Length;
        var isSetOff = upper.Line < _lastBlankLine;
        // A title above a single column, or a property such as "Exported,2026-03-01", has the shape of a header too.
        var mayBePreamble = row.Width == 1 || (HasNumber(upper) && !HasNumber(row));
        return namesEachValue && !isWider && !(isSetOff && mayBePreamble);
    }

    /// <summary>Recognizes labels such as "Account:", Excel's line "sep=;", and comments and titles in prose.</summary>
    private static bool IsRemark(CsvHeader upper, CsvHeader row)
    {
        if (upper.Names[0] is [.., ':'] or ['s', 'e', 'p', '=', ..]) return true;
        var isComment = upper.Names[0] is ['#', _, ..] or ['/', '/', ..];
        var spaces = upper.Names.Sum(name => name.AsSpan().TrimStart("#/ ").Count(' '));
        // NumPy writes its header as a comment, and people type spaces after the commas of a header.
        return upper.Width == 1 ? isComment || spaces > 1
            : spaces > 0 && (isComment || (upper.IsPadded && !row.IsPadded));
    }

    /// <summary>
    /// Recognizes the title of a single column. Only a singular word in lower case, such as "field", is more likely to
    /// be the name of that column.
    /// </summary>
    private static bool IsTitle(CsvHeader upper, CsvHeader row)
    {
        if (upper.Width > 1) return row.Names.Length == 1;

        var text = upper.Names[0];
        var isColumnName = text is [>= 'a' and <= 'z', .., not 's'] && !text.AsSpan().ContainsAny(" .");
        return !isColumnName && !RowSample.AreCodes(text, row.Names[0]);
    }

    /// <summary>Recognizes a label with a date or a number, such as "Exported,2026-03-01".</summary>
    private static bool IsProperty(CsvHeader upper, CsvHeader row) =>
        upper is { Width: 2, Names: [{ Length: > 0 }, var value, ..] }
        && Array.Exists(value.Split(' '), word => word is [>= '0' and <= '9', ..]) && !HasNumber(row);

    private static bool HasNumber(CsvHeader row) => Array.Exists(row.Names, name => name is [>= '0' and <= '9', ..]);
}
