using System.CommandLine;

namespace KvStore.Jepsen.Soak;

/// <summary>Settings of <c>soak kill</c> and <c>soak power</c>.</summary>
internal sealed record CrashSoakOptions
{
    private static readonly ToolCommand Line = new("crash");
    private static readonly Option<int>
        RoundsOption = Line.Number("--rounds", 20, 1, 1_000_000),
        NodesOption = Line.Number("--nodes", 3, 1, 5),
        WritersOption = Line.Number("--writers", 16, 1, 10_000),
        SeedOption = Line.Number("--seed", 1, 0, int.MaxValue);
    private static readonly Option<int?> AllEveryOption = Line.OptionalNumber("--all-every", 0, 1_000_000);
    private static readonly Option<string?>
        DirectoryOption = Line.Text("--directory"),
        ServerOption = Line.Text("--server");

    public required CrashKind Kind { get; init; }
    public int Rounds { get; init; } = 20;
    public int Nodes { get; init; } = 3;
    public int Writers { get; init; } = 16;
    /// <summary>The interval, in rounds, at which all nodes fail at once. Zero means never.</summary>
    public int AllEvery { get; init; } = 10;
    public int Seed { get; init; } = 1;
    public string? Directory { get; init; }
    public required string Server { get; init; }

    /// <exception cref="UsageException">An option is invalid.</exception>
    public static CrashSoakOptions Read(CrashKind kind, IReadOnlyList<string> rest)
    {
        var parsed = Line.ParseOrThrow(rest);
        return new CrashSoakOptions
        {
            Kind = kind,
            Rounds = parsed.GetValue(RoundsOption),
            Nodes = parsed.GetValue(NodesOption),
            Writers = parsed.GetValue(WritersOption),
            AllEvery = parsed.GetValue(AllEveryOption) ?? (kind == CrashKind.Kill ? 10 : 1),
            Seed = parsed.GetValue(SeedOption),
            Directory = parsed.GetValue(DirectoryOption),
            Server = parsed.Server(ServerOption),
        };
    }
}

/// <summary>The way in which nodes are crashed.</summary>
internal enum CrashKind
{
    /// <summary>The process is killed with SIGKILL. All written data survives, even if it was not synced.</summary>
    Kill,
    /// <summary>The node loses power. Only synced data survives.</summary>
    Power,
}
