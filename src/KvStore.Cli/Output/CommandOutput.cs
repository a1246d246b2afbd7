namespace KvStore.Cli.Output;

/// <summary>
/// The output of a command as rows and columns, independent of the output format. A cell may contain a nested result.
/// </summary>
internal sealed class CommandOutput
{
    /// <summary>A cell that is empty in a table, and whose field is left out in JSON.</summary>
    public static readonly object Omitted = DBNull.Value;

    /// <summary>Creates a single record, which the JSON format prints as an object.</summary>
    public static CommandOutput One(params (string Name, object? Value)[] fields) => new()
    {
        Columns = [.. fields.Select(f => f.Name)],
        Rows = [[.. fields.Select(f => f.Value)]],
        IsList = false,
    };

    /// <summary>Creates a list of records, which the JSON format prints as an array.</summary>
    public static CommandOutput List(string[] columns, IEnumerable<object?[]> rows) =>
        new() { Columns = columns, Rows = [.. rows], IsList = true };

    public required string[] Columns { get; init; }

    public required IReadOnlyList<object?[]> Rows { get; init; }

    public required bool IsList { get; init; }

    /// <summary>If set, the text format prints these bytes instead of the columns.</summary>
    public ReadOnlyMemory<byte>? Text { get; init; }
}
