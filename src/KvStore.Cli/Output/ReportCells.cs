using KvStore.Client.Diagnostics;
using KvStore.Shared.Text;

namespace KvStore.Cli.Output;

/// <summary>
/// Formats the cells that <c>kvctl top</c> and <c>kvctl slow</c> share. JSON output has separate fields instead of
/// placeholders such as "(hidden)".
/// </summary>
internal sealed class ReportCells(KeyEncoding keys, OutputFormat format)
{
    public bool IsJson => format == OutputFormat.Json;

    /// <summary>Whether even the keys that the caller may read are hidden.</summary>
    public bool HidesKeys { get; init; }

    public static double Milliseconds(TimeSpan duration) => Math.Round(duration.TotalMilliseconds, 1);

    /// <summary>A line above a table.</summary>
    public static CommandOutput Title(string text) => new()
    {
        Columns = [], Rows = [], IsList = false, Text = System.Text.Encoding.UTF8.GetBytes(text + "\n"),
    };

    /// <summary>Prints the results. Titles are printed as plain text, even in the table format.</summary>
    public void Print(IEnumerable<CommandOutput> results, CliConsole console)
    {
        foreach (var result in results)
            Printers.Print(result, result.Text is null ? format : OutputFormat.Text, console);
    }

    public string[] KeyColumns(string name) => IsJson ? ["keyspace", name, "hidden", "truncated"] : ["keyspace", name];

    public object?[] Key(KvReportedKey key) => Show(HidesKeys ? key with { Key = null } : key);

    public string Cause(KvSlowCall call) => HidesKeys ? Redaction.OfMessage(call.Cause) : call.Cause;

    public string? User(string? name) =>
        IsJson ? name : name switch { null => "(unknown)", "" => "(anonymous)", _ => name };

    public string? Client(string? address) => IsJson || address is { Length: > 0 } ? address : "(unknown)";

    private object?[] Show(KvReportedKey key) => IsJson
        ? [key.Keyspace, key.Key is { } bytes ? keys.Write(bytes) : (object?)null, key.Key is null, key.IsTruncated]
        : [key.Keyspace, key.Key is not { } shown ? "(hidden)" : shown.Length == 0 ? "(none)"
            : Printers.Show(keys.Write(shown)) + (key.IsTruncated ? "…" : "")];
}
