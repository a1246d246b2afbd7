using System.Text.RegularExpressions;

namespace KvStore.Conventions.Tests;

/// <summary>Checks that jepsen/limits.txt names a test for every limit in docs/reference/limits.md.</summary>
public sealed class LimitCoverageTests
{
    private static readonly string[][] Table =
    [
        .. from line in File.ReadLines(Path.Combine(Repository.Root, "jepsen", "limits.txt"))
           where line is [not '#', ..]
           select line.Split('|', StringSplitOptions.TrimEntries),
    ];

    /// <summary>
    /// The lines of docs/reference/limits.md that state a limit: its table rows, and all other lines that contain a
    /// number.
    /// </summary>
    private static readonly string[] Limits =
    [
        .. from line in File.ReadLines(Path.Combine(Repository.Root, "docs", "reference", "limits.md"))
           where Regex.IsMatch(line, @"^\| (?!item )|\d")
           select line.TrimStart('|', '*', ' '),
    ];

    [Fact]
    public void Every_limit_has_a_test() =>
        Assert.All(Limits, limit => Assert.True(Table.Any(row => limit.StartsWith(row[0], StringComparison.Ordinal)),
            "Add a class that fills this limit to `tools/soak limits`, and name it in jepsen/limits.txt."));

    [Fact]
    public void The_table_names_only_limits_and_tests_that_exist()
    {
        var soak = File.ReadAllText(Path.Combine(Repository.Root, "jepsen/KvStore.Jepsen/Limits/LimitSoak.cs"));
        var tests = Repository.Sources("tests")
            .ToLookup(source => Path.GetFileNameWithoutExtension(source.Path), source => string.Concat(source.Lines));
        Assert.All(Table, row =>
        {
            Assert.Contains(Limits, limit => limit.StartsWith(row[0], StringComparison.Ordinal));
            if (row[1].Split('.') is [var type, var method])
            {
                Assert.Contains(tests[type], text => text.Contains($" {method}(", StringComparison.Ordinal));
                Assert.True(row is [_, _, not ""], "Give the reason why a cluster cannot be filled to this limit.");
            }
            else Assert.Contains($"new {row[1]}()", soak, StringComparison.Ordinal);
        });
    }
}
