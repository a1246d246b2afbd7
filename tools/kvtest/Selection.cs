namespace KvStore.TestRunner;

/// <summary>The parts and the options that the command line asks for.</summary>
/// <param name="Run">The quick run, CI or a long group.</param>
/// <param name="Words">If there are any, only the run's parts whose names contain one of them are selected.</param>
/// <param name="Filter">An expression for <c>dotnet test</c>, which replaces the choice by category.</param>
internal sealed record Selection(When Run, string[] Words, string? Filter, bool RunsAnalyzers)
{
    private static readonly When[] LongGroups = [When.Packages, When.Users, When.Faults, When.Search];

    public bool IsLong => LongGroups.Contains(Run);

    /// <exception cref="FormatException">An option is unknown, or lacks its value.</exception>
    public static Selection Parse(string[] arguments)
    {
        var selection = new Selection(When.Quick, [], null, RunsAnalyzers: false);
        while (arguments.Length > 0)
            (selection, arguments) = arguments switch
            {
                ["--all", .. var rest] when selection.Run == When.Quick =>
                    (selection with { Run = When.CI, RunsAnalyzers = true }, rest),
                ["--long", var group, .. var rest] when selection.Run == When.Quick =>
                    (selection with { Run = GroupNamed(group) }, rest),
                ["--filter", var filter, .. var rest] => (selection with { Filter = filter }, rest),
                ["--analyze", .. var rest] => (selection with { RunsAnalyzers = true }, rest),
                [[not '-', ..] word, .. var rest] => (selection with { Words = [.. selection.Words, word] }, rest),
                _ => throw new FormatException(
                    $"Invalid arguments: {string.Join(' ', arguments)}. Run tools/test --help for the usage."),
            };

        var namesParts = selection is { Run: When.Quick, Words.Length: > 0 };
        return namesParts ? selection with { Run = When.CI } : selection;
    }

    /// <summary>Whether the part belongs to the run, whatever the words select.</summary>
    public bool Includes(Part part) => part.When == Run || (Run == When.CI && part.IsInCI);

    /// <summary>Returns the selected tests, and the builds that they need.</summary>
    /// <exception cref="FormatException">A word selects nothing.</exception>
    public Part[] PartsOf(Part[] table)
    {
        Part[] candidates = [.. table.Where(part => part.Kind != PartKind.Build && (Filter is null || part.IsProject))];
        foreach (var word in Words) RequireMatch(word, candidates);

        Part[] tests = [.. candidates.Where(part => Includes(part) && IsNamed(part))];
        return [.. tests.SelectMany(BuildsFor).Distinct(), .. tests];

        bool IsNamed(Part part) => Words.Length == 0 || Words.Any(word => Matches(part, word));

        IEnumerable<Part> BuildsFor(Part part) =>
            table.Where(row => part.Needs.Contains(row.Name)).SelectMany(build => BuildsFor(build).Append(build));
    }

    /// <summary>Sets the variables from which the builds, tests and scripts learn which programs to use.</summary>
    public void SetEnvironment()
    {
        // Only the build of the solution runs the analyzers, and it says so on its command line.
        Environment.SetEnvironmentVariable("RunAnalyzers", "false");
        Environment.SetEnvironmentVariable("KV_PROGRAMS", IsLong ? null : "solution");
        if (!IsLong) return;

        Environment.SetEnvironmentVariable("KV_NATIVE_SYMBOLS", "no");
        if (string.IsNullOrEmpty(Environment.GetEnvironmentVariable("KV_NATIVE")))
            Environment.SetEnvironmentVariable("KV_NATIVE", "yes");
    }

    private static bool Matches(Part part, string word) => part.Name.Contains(word, StringComparison.Ordinal);

    private static string NameOf(When group) => $"{group}".ToLowerInvariant();

    private static When GroupNamed(string name) => Array.FindIndex(LongGroups, group => NameOf(group) == name) switch
    {
        >= 0 and var index => LongGroups[index],
        _ => throw new FormatException(
            $"'{name}' is not a long group. Expected one of: {string.Join(", ", LongGroups.Select(NameOf))}."),
    };

    private void RequireMatch(string word, Part[] candidates)
    {
        var matches = Array.FindAll(candidates, part => Matches(part, word));
        if (matches.Any(Includes)) return;

        var kind = Filter is null ? "row" : "test project";
        if (matches is not [var elsewhere, ..])
            throw new FormatException($"No {kind} of {Part.Table} matches '{word}'.");

        var option = elsewhere.IsInCI ? "" : $"--long {NameOf(elsewhere.When)} ";
        throw new FormatException($"{elsewhere.Name} belongs to another run. Use: tools/test {option}{word}");
    }
}
