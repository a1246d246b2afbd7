using nietras.SeparatedValues;

namespace KvStore.Cli.Exchange.Csv;

/// <summary>
/// The first records below a possible header. A header looks different from them, and a record looks the same.
/// </summary>
internal sealed class RowSample
{
    private const int RowsMax = 20, CodeLengthMax = 2;

    private enum Look { Number, EmailAddress, WithDigits, LowerCase, Capitalized, Other }

    private readonly CsvHeader _header;
    private readonly List<string[]> _rows = [];

    /// <param name="text">The input from the header on.</param>
    public RowSample(string text, CsvHeader header, CsvEscape escape)
    {
        _header = header;

        using var prepared = CsvCell.Prepare(new StringReader(text), header.Delimiter, escape);
        using var reader = CsvCell.ReaderOptions(header.Delimiter, escape).From(prepared);
        while (_rows.Count < RowsMax && reader.MoveNext() && CsvCell.RowOf(reader, escape) is { } row)
        {
            // The header itself counts as decoration.
            var isRecord = !Array.TrueForAll(row, cell => cell.IsBlank)
                && RowDecoration.Certain(row, header, _rows.Count) is null
                && !RowDecoration.MayBeTotal(row) && !RowDecoration.MayBeNote(row, header);
            if (isRecord) _rows.Add(Array.ConvertAll(row, CsvHeader.NameOf));
        }
    }

    /// <summary>Whether two texts could be codes of one list, such as the languages id and de.</summary>
    public static bool AreCodes(string first, string second) =>
        first.Length <= CodeLengthMax && first.Length == second.Length;

    /// <summary>
    /// Whether the header differs from the records. One column of numbers or addresses shows that. Capital letters
    /// show it only if every column agrees, and other digits only in a key, because a type such as int8 has them too.
    /// </summary>
    public bool DiffersFromHeader(IReadOnlyList<string> keyColumns)
    {
        var columns = _header.Names.Select((name, index) => (Name: name, Values: ValuesOf(index)))
            .Where(column => column is { Name.Length: > 0, Values.Count: > 0 }).ToList();

        var hasData = columns.Exists(column => MostDiffer(column.Name, column.Values, look =>
            look is Look.Number or Look.EmailAddress || (look == Look.WithDigits && keyColumns.Contains(column.Name))));
        var allDiffer = columns.TrueForAll(column => MostDiffer(column.Name, column.Values, _ => true));
        return columns.Count > 0 && (hasData || allDiffer);
    }

    /// <summary>Whether the name of the column and all its values could be codes of one list.</summary>
    public bool HasCodesIn(string column) =>
        ValuesOf(Array.IndexOf(_header.Names, column)) is { Count: > 0 } values
        && values.TrueForAll(value => AreCodes(column, value));

    private static bool MostDiffer(string name, List<string> values, Func<Look, bool> counts) =>
        2 * values.Select(LookOf).Count(look => look != LookOf(name) && counts(look)) > values.Count;

    private static Look LookOf(string text) => text switch
    {
        [>= '0' and <= '9', ..] or ['-' or '+', >= '0' and <= '9', ..] => Look.Number,
        _ when text.IndexOf('@', StringComparison.Ordinal) > 0 => Look.EmailAddress,
        _ when text.AsSpan().ContainsAnyInRange('0', '9') => Look.WithDigits,
        _ when char.IsLower(text[0]) => Look.LowerCase,
        _ when char.IsUpper(text[0]) => Look.Capitalized,
        _ => Look.Other,
    };

    private List<string> ValuesOf(int column) =>
        [.. _rows.Select(row => row.ElementAtOrDefault(column) ?? "").Where(value => value.Length > 0)];
}
