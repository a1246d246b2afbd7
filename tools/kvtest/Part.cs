namespace KvStore.TestRunner;

/// <summary>A test project, a script or a group of fault runs.</summary>
internal sealed record Part(string Name, PartKind Kind, string[] Command)
{
    private static readonly string[] OnBusyMachine = ["env", "KV_BUSY_MACHINE=yes"];

    public bool IsProject => Kind is PartKind.RealTimeProject or PartKind.WaitingProject or PartKind.VirtualTimeProject;

    /// <summary>Whether the part runs only with --full or by name, so that CI stays within its time limit.</summary>
    public bool IsLong => Name is "alerts" or "chart" or "etcd" or "examples" or "packages" or "platforms"
        or "planted-bugs" or "faults-planted" or "faults-limits";

    /// <summary>Finds the parts of the checkout in the working directory.</summary>
    public static IEnumerable<Part> FindAll()
    {
        var projects = Directory.GetDirectories("tests", "*.Tests").Order(StringComparer.Ordinal).Select(Project);
        // The longest script starts first, so that it does not run alone at the end.
        var scripts = Directory.GetFiles("tests/scripts", "*.sh").Order(StringComparer.Ordinal).Select(Script)
            .OrderByDescending(script => script.Name == "releases");
        var faultRuns = File.ReadLines("jepsen/suite.txt").Where(line => line is [>= 'a' and <= 'z', ..])
            .Select(line => line.Split()[0]).Distinct().Select(FaultRun);
        return [.. projects, .. scripts, .. faultRuns];
    }

    private static Part Project(string folder)
    {
        var name = Path.GetFileName(folder);
        var kind = name.Split('.')[1] switch
        {
            "Conventions" or "Linearizability" or "Node" or "Raft" or "Simulation" => PartKind.VirtualTimeProject,
            "Server" => PartKind.WaitingProject,
            _ => PartKind.RealTimeProject,
        };
        var assembly = $"{folder}/bin/Release/net10.0/{name}.dll";
        return new(name, kind, ["dotnet", "test", assembly, "--nologo", "--logger", "console;verbosity=minimal"]);
    }

    private static Part Script(string path)
    {
        var name = Path.GetFileNameWithoutExtension(path);
        var kind = name switch
        {
            "simulation" or "stack" or "planted-bugs" => PartKind.VirtualTimeScript,
            "releases" or "http" or "integrations" or "manual" or "packages" or "s3" => PartKind.CompilingScript,
            _ => PartKind.RealTimeScript,
        };
        return new(name, kind, [.. OnBusyMachine, "bash", path]);
    }

    private static Part FaultRun(string group)
    {
        var kind = group switch
        {
            "planted" => PartKind.LateFaultRun,
            // Beside other parts, the previous release needs most of the allowed recovery time just to start.
            "alone" or "upgrade" => PartKind.LoneFaultRun,
            _ => PartKind.FaultRun,
        };
        string[] command = ["tools/jepsen", "suite", group];
        return new($"faults-{group}", kind, group == "alone" ? command : [.. OnBusyMachine, .. command]);
    }
}
