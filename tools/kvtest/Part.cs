using System.Globalization;

namespace KvStore.TestRunner;

/// <summary>A test project, a script, a group of fault runs or a build. The table explains the values.</summary>
internal sealed record Part(string Name, int CpuSeconds, int Seconds, When When, PartKind Kind, string[] Needs)
{
    public const string Table = "tests/parts.txt";

    /// <summary>The build of the solution, which every other part needs.</summary>
    public const string SolutionBuild = "build";

    /// <summary>The build of the previous release, which is the same work for every commit.</summary>
    public const string PreviousBuild = "previous";

    private const string FaultsPrefix = "faults-";

    private static readonly string[] FaultRunProjects =
        ["jepsen/KvStore.Jepsen", "src/KvStore.Server", "src/KvStore.Cli"];

    public bool IsProject => Program.EndsWith(".Tests", StringComparison.Ordinal);

    public bool IsInCI => When is When.Quick or When.CI;

    /// <summary>The time after which the part is taken to hang. It leaves room for a slow or busy host.</summary>
    public TimeSpan TimeLimit => TimeSpan.FromMinutes(5) + TimeSpan.FromSeconds(6 * Seconds);

    /// <summary>The folders of the projects that a test needs. It is null for a script, which may use any.</summary>
    public string[]? Projects => IsProject ? [$"tests/{Program}"] : IsFaultRun ? FaultRunProjects : null;

    private bool IsFaultRun => Name.StartsWith(FaultsPrefix, StringComparison.Ordinal);

    private string Program => Name.Split(':')[0];

    /// <exception cref="FormatException">A row is malformed, or needs a build that has no row.</exception>
    public static Part[] ReadTable()
    {
        Part[] table = [.. File.ReadLines(Table).Where(line => line is [not '#', ..]).Select(Parse)];

        var builds = table.Where(part => part.Kind == PartKind.Build).Select(part => part.Name);
        if (table.SelectMany(part => part.Needs).Except(builds).FirstOrDefault() is { } unknown)
            throw new FormatException($"{Table}: a part needs the build '{unknown}', which has no row.");
        return table;
    }

    /// <param name="solution">The solution, or its filter with the projects that the run needs.</param>
    public string[] Command(Selection selection, string solution)
    {
        if (Kind == PartKind.Build) return BuildCommand(selection, solution);
        if (IsProject) return ProjectCommand(selection);

        string[] command = IsFaultRun
            ? ["tools/jepsen", "suite", Name[FaultsPrefix.Length..]]
            : ["bash", $"tests/scripts/{Program}.sh", .. Name.Split(':')[1..]];
        return Kind == PartKind.Alone ? command : ["env", "KV_BUSY_MACHINE=yes", .. command];
    }

    /// <summary>Each build is a shell function, which the scripts also call when they run by themselves.</summary>
    private string[] BuildCommand(Selection selection, string solution)
    {
        var call = Name switch
        {
            SolutionBuild => $"build_for_tests \"$1\" {(selection.RunsAnalyzers ? "true" : "false")}",
            PreviousBuild => "build_previous_release",
            "programs" => "build_product",
            "feed" => ". tests/scripts/support/building.sh; pack_once \"$KV_RUN_DIRECTORY\"",
            "planted" => "build_planted_programs",
            _ => throw new FormatException($"{Table}: '{Name}' is not a build that a part can need."),
        };
        return ["bash", "-o", "pipefail", "-c", $". tools/lib.sh; tune_compilers; {call}", Name, solution];
    }

    private string[] ProjectCommand(Selection selection)
    {
        var assembly = $"tests/{Program}/bin/Release/net10.0/{Program}.dll";
        var filter = selection.Filter ?? (IsInCI ? "Category!=Long" : "Category=Long");

        return
        [
            "dotnet", "test", assembly, "--nologo", "--logger", "console;verbosity=minimal", "--filter", filter,
            "--blame-hang-timeout", "5m", "--blame-hang-dump-type", "none",
            "--results-directory", "artifacts/test-results", "--logger", $"trx;LogFileName={Name}.trx",
        ];
    }

    private static Part Parse(string line)
    {
        var row = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (row is not [var name, var cpu, var duration, var runs, var use, var builds]
            || !int.TryParse(cpu, CultureInfo.InvariantCulture, out var cpuSeconds)
            || !int.TryParse(duration, CultureInfo.InvariantCulture, out var seconds)
            || !Enum.TryParse<When>(runs, ignoreCase: true, out var when)
            || !Enum.TryParse<PartKind>(use, out var kind))
            throw new FormatException(
                $"{Table}: '{line}' is not a valid row. Expected: name cpu seconds when kind needs.");

        string[] needs = builds == "-" ? [] : builds.Split(',');
        return new(name, cpuSeconds, seconds, when, kind, name == SolutionBuild ? [] : [SolutionBuild, .. needs]);
    }
}
