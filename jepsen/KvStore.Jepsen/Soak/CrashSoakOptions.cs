namespace KvStore.Jepsen.Soak;

/// <summary>Settings of <c>soak kill</c> and <c>soak power</c>.</summary>
internal sealed record CrashSoakOptions
{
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
        var arguments = new Arguments(rest, "rounds", "nodes", "writers", "all-every", "seed", "directory", "server");
        return new CrashSoakOptions
        {
            Kind = kind,
            Rounds = arguments.Integer("rounds", 20, 1, 1_000_000),
            Nodes = arguments.Integer("nodes", 3, 1, 5),
            Writers = arguments.Integer("writers", 16, 1, 10_000),
            AllEvery = arguments.Integer("all-every", kind == CrashKind.Kill ? 10 : 1, 0, 1_000_000),
            Seed = arguments.Integer("seed", 1, 0, int.MaxValue),
            Directory = arguments.Text("directory"),
            Server = arguments.Server(),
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
