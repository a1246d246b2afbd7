using System.Text.RegularExpressions;

namespace KvStore.Cli.Exchange.Csv;

/// <summary>Recognizes the rows that programs and people add to a table, and that are not records.</summary>
internal static partial class RowDecoration
{
    /// <summary>Describes a row that cannot be meant as a record. Returns null for any other row.</summary>
    /// <param name="row">A row that is not blank.</param>
    /// <param name="records">The number of records above the row.</param>
    public static string? Certain(CsvCell[] row, CsvHeader header, long records)
    {
        if (row.Select(CsvHeader.NameOf).SequenceEqual(header.Names)) return "repeats the header";
        if (Array.Exists(row, cell => cell.IsQuoted)) return null;
        var label = LabelOf(row);
        var isRule = Dashes().IsMatch(label) && Array.Exists(row, cell => cell.Text.Trim().Length > 2)
            && Array.TrueForAll(row, cell => cell.IsBlank || Dashes().IsMatch(cell.Text.Trim()));
        if (isRule && (records == 0 || !HasOneValue(row))) return "is a horizontal rule";
        return RowCount().IsMatch(label) && HasOneValue(row) ? "is a count of rows" : null;
    }

    /// <summary>Whether the row may be a sum of other rows. A customer can have the name Total too.</summary>
    /// <param name="row">A row that is not blank.</param>
    public static bool MayBeTotal(CsvCell[] row) => TotalLabel().IsMatch(LabelOf(row));

    /// <summary>Whether the row may be a note. It is not skipped, because a record may have only its key.</summary>
    /// <param name="row">A row that is not blank.</param>
    public static bool MayBeNote(CsvCell[] row, CsvHeader header)
    {
        var label = LabelOf(row);
        return label is ['#', ' ', ..]
            || (header.Width > 1 && HasOneValue(row) && label.Contains(' ', StringComparison.Ordinal));
    }

    /// <summary>Whether the row has the names of the header, in any order.</summary>
    public static bool HasNamesOf(CsvCell[] row, CsvHeader header) =>
        header.Names.Contains(CsvHeader.NameOf(row[0]))
        && row.Select(CsvHeader.NameOf).ToHashSet().SetEquals(header.Names);

    public static string LabelOf(CsvCell[] row) => Array.Find(row, cell => !cell.IsBlank).Text.Trim();

    private static bool HasOneValue(CsvCell[] row) =>
        Array.FindIndex(row, cell => !cell.IsBlank) == Array.FindLastIndex(row, cell => !cell.IsBlank);

    /// <summary>A cell of the line below the header of sqlcmd or of a Markdown table.</summary>
    [GeneratedRegex(@"^:?(-+|=+):?\z")]
    private static partial Regex Dashes();

    /// <summary>The last line of psql and sqlcmd.</summary>
    [GeneratedRegex(@"^\([0-9]+ rows?( affected)?\)\z")]
    private static partial Regex RowCount();

    [GeneratedRegex(@"^((grand |sub-?)?totals?|sum):?\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex TotalLabel();
}
