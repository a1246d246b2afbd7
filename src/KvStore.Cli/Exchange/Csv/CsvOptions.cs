namespace KvStore.Cli.Exchange.Csv;

/// <summary>The options of kvctl import that apply only to CSV.</summary>
/// <param name="Delimiter">The delimiter, or null to detect it from the header.</param>
/// <param name="Types">The types of columns by name. All other columns are text.</param>
/// <param name="Null">The unquoted text that means null, or null if there is none.</param>
/// <param name="HasDecimalComma">Whether numbers are written as 19,90.</param>
internal sealed record CsvOptions(char? Delimiter, IReadOnlyDictionary<string, ColumnType> Types, string? Null,
    bool HasDecimalComma)
{
    /// <summary>Null reads quotes, and refuses a cell that may have backslash escapes.</summary>
    public CsvEscape? Escape { get; init; }

    /// <summary>The line number of the header, from 1, or null to search for it.</summary>
    public int? HeaderLine { get; init; }

    public TotalRowPolicy TotalRows { get; init; }

    public bool AreDefault => this is
    {
        Delimiter: null, Types.Count: 0, Null: null, HasDecimalComma: false, Escape: null, HeaderLine: null,
        TotalRows: TotalRowPolicy.Stop,
    };
}
