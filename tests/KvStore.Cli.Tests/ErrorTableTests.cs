using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Client.Internal;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Cli.Tests;

/// <summary>
/// docs/reference/errors.md has a row for each error code that shows how the server, the SDK and kvctl report it.
/// </summary>
public sealed partial class ErrorTableTests
{
    [Fact]
    public void The_table_of_errors_says_what_the_code_does()
    {
        var codes =
            KvReflection.Descriptor.EnumTypes.Single(type => type.Name == nameof(ErrorCode)).Values.Where(
                value => value.Number != 0);
        var page = File.ReadLines(Path.Combine(TestPaths.Root, "docs/reference/errors.md"));
        Assert.Equal(codes.Select(code => RowOf(code.Name, code.Number)).Order(), page.SelectMany(RowsIn).Order());
    }

    private static Row RowOf(string name, int number)
    {
        var status = Errors.ToRpc(new NodeError((NodeErrorCode)number, "")).StatusCode.ToString();
        var exception = FailureTranslation.ToException(new Failure((ErrorCode)number, ""), "", KvOutcome.NotApplied);
        return new Row(name, WordStart().Replace(status, "_").ToUpperInvariant(), exception.GetType().Name,
            (int)ExitCodes.Of(exception));
    }

    /// <summary>Returns one row for each code in the line's first column.</summary>
    private static IEnumerable<Row> RowsIn(string line)
    {
        if (!line.StartsWith("| `", StringComparison.Ordinal)) return [];
        var cells = line.Split('|', StringSplitOptions.TrimEntries);
        return cells[1].Split(", ").Select(
            code => new Row(code.Trim('`'), cells[2].Trim('`'), cells[3].Trim('`'), int.Parse(cells[4], null)));
    }

    [GeneratedRegex("(?<=[a-z])(?=[A-Z])")]
    private static partial Regex WordStart();

    private sealed record Row(string Code, string Status, string Exception, int ExitCode) : IComparable<Row>
    {
        public int CompareTo(Row? other) => string.CompareOrdinal(Code, other?.Code);
    }
}
