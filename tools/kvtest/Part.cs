using System.Globalization;

namespace KvStore.TestRunner;

/// <summary>Which runs include a part.</summary>
internal enum When { Quick, Always, Turns }

/// <summary>A test project, a script, a group of fault runs or a build. The table explains the values.</summary>
internal sealed record Part(string Name, int CpuSeconds, int Seconds, When When, PartKind Kind, string[] Filter)
{
    public const string Table = "tests/parts.txt";

    public bool IsProject => Kind is PartKind.RealTimeProject or PartKind.WaitingProject or PartKind.VirtualTimeProject;

    /// <exception cref="FormatException">A row is malformed.</exception>
    public static Part[] ReadTable() => [.. File.ReadLines(Table).Where(line => line is [not '#', ..]).Select(Parse)];

    public string[] Command(Mode mode)
    {
        if (IsProject)
        {
            string[] filter = mode == Mode.Quick && Filter.Length > 0
                ? ["--filter", string.Join('|', Filter.Select(folder => $"FullyQualifiedName~{Name}.{folder}."))] : [];
            var assembly = $"tests/{Name}/bin/Release/net10.0/{Name}.dll";
            return ["dotnet", "test", assembly, "--nologo", "--logger", "console;verbosity=minimal", .. filter];
        }
        string[] command = Name.Split('-', 2) is ["faults", var group]
            ? ["tools/jepsen", "suite", group] : ["bash", $"tests/scripts/{Name}.sh"];
        return Name == "faults-alone" ? command : ["env", "KV_BUSY_MACHINE=yes", .. command];
    }

    private static Part Parse(string line) =>
        line.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            is [var name, var cpu, var time, var runs, var use, ..] row
        && int.TryParse(cpu, CultureInfo.InvariantCulture, out var cpuSeconds)
        && int.TryParse(time, CultureInfo.InvariantCulture, out var seconds)
        && Enum.TryParse<When>(runs, ignoreCase: true, out var when) && Enum.TryParse<PartKind>(use, out var kind)
            ? new(name, cpuSeconds, seconds, when, kind, row[5..])
            : throw new FormatException($"{Table}: '{line}' is not a valid row. Expected: name cpu seconds when kind.");
}
