using System.Globalization;

namespace KvStore.Conventions.Tests;

/// <summary>Checks tests/parts.txt, because tools/test runs only the parts that it lists.</summary>
public sealed class PartTableTests
{
    private static readonly string Tests = Path.Combine(Repository.Root, "tests");

    private static readonly Row[] Rows =
    [
        .. from cells in CellsOf("tests/parts.txt")
           select new Row(cells[0], int.Parse(cells[1], CultureInfo.InvariantCulture), cells[3], cells[4],
               cells[5].Split(',')),
    ];

    private static readonly string[] Names = [.. Rows.Where(row => row.Kind != "Build").Select(row => row.Name)];

    /// <summary>These limits never rise. A new part goes into a long group, or displaces another part.</summary>
    [Theory]
    [InlineData("quick", 560)]
    [InlineData("quick ci", 3600)]
    [InlineData("packages", 2400)]
    [InlineData("users", 2400)]
    [InlineData("faults", 2400)]
    [InlineData("search", 2400)]
    public void The_budgets_of_a_run_stay_within_its_limit(string runs, int limit) =>
        Assert.InRange(Rows.Where(row => runs.Split(' ').Contains(row.When)).Sum(row => row.CpuSeconds), 1, limit);

    [Fact]
    public void Only_the_native_build_is_outside_these_limits() =>
        Assert.Equal(["programs"],
            Rows.Where(row => row.When is not ("quick" or "ci" or "packages" or "users" or "faults" or "search"))
                .Select(row => row.Name));

    [Fact]
    public void A_part_of_CI_needs_only_builds_that_CI_pays_for()
    {
        var unpaid = Rows.Where(row => row is { Kind: "Build", IsInCI: false }).Select(row => row.Name);

        Assert.Empty(Rows.Where(row => row.IsInCI).SelectMany(row => row.Needs).Intersect(unpaid));
    }

    [Fact]
    public void No_part_runs_twice() => Assert.Equal(Names.Distinct(), Names);

    [Fact]
    public void Every_test_project_script_and_group_of_fault_runs_has_a_row()
    {
        var projects = Directory.GetDirectories(Tests, "*.Tests").Select(Path.GetFileName);
        var scripts = Directory.GetFiles(Path.Combine(Tests, "scripts"), "*.sh")
            .Select(Path.GetFileNameWithoutExtension);
        var groups = CellsOf("jepsen/suite.txt").Select(cells => $"faults-{cells[0]}");

        AssertSameSet(projects.Concat(scripts).Concat(groups), Names.Select(name => name.Split(':')[0]));
    }

    [Fact]
    public void Every_release_has_a_row() =>
        AssertSameSet(CellsOf("tests/releases/commits").Select(cells => $"releases:{cells[0]}"),
            Names.Where(name => name.StartsWith("releases:", StringComparison.Ordinal)));

    [Fact]
    public void Every_project_runs_in_CI_and_its_long_tests_run_in_a_long_group()
    {
        var projects = Directory.GetDirectories(Tests, "*.Tests").Select(folder => Path.GetFileName(folder)).ToList();
        var withLongTests = projects.Where(project => Repository.Sources($"tests/{project}")
            .Any(source => source.Lines.Any(line => line.Contains("[Trait(\"Category\", \"Long\")]"))));

        var projectRows = Rows.Where(row => projects.Contains(row.Name.Split(':')[0])).ToLookup(row => row.IsInCI);
        AssertSameSet(projects, projectRows[true].Select(row => row.Name));
        AssertSameSet(withLongTests.Select(project => $"{project}:long"), projectRows[false].Select(row => row.Name));
    }

    private static void AssertSameSet(IEnumerable<string?> expected, IEnumerable<string> actual) =>
        Assert.Equal(expected.Distinct().Order(StringComparer.Ordinal),
            actual.Distinct().Order(StringComparer.Ordinal));

    private static IEnumerable<string[]> CellsOf(string table) => File.ReadLines(Path.Combine(Repository.Root, table))
        .Where(line => line is [not '#', ..]).Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries));

    private sealed record Row(string Name, int CpuSeconds, string When, string Kind, string[] Needs)
    {
        public bool IsInCI => When is "quick" or "ci";
    }
}
