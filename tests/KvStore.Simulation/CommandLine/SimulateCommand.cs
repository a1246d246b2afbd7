using System.CommandLine;
using KvStore.Simulation.Balancing;
using KvStore.Simulation.Consensus;
using KvStore.Simulation.Membership;
using KvStore.Simulation.Planting;
using KvStore.Simulation.QuorumLoss;
using KvStore.Simulation.Running;
using KvStore.Simulation.Workloads;

namespace KvStore.Simulation.CommandLine;

/// <summary>
/// The command line. The exit code is 0 for a pass, 1 for a violation, 2 for a stuck cluster and 64 for a usage error.
/// </summary>
internal static class SimulateCommand
{
    private const int UsageError = 64;
    private const ulong RunsDefault = 10;
    private const string Whole = "cluster";

    /// <summary>A single Raft group runs so quickly that a search for a bug may try more seeds.</summary>
    private const int GroupLimitFactor = 40;

    private const string Help = """
        Simulates a cluster under faults from a seed (docs/internals/decisions/correctness-testing.md).
        simulate --batch reads one command line per line of standard input.
        The commands metamorphic, stack, disks and plants have their own --help.
        Exit codes: 0 passed, 1 violation, 2 stuck cluster, 64 usage error.
        """;

    private static readonly ToolCommand Line = new("simulate", Help);
    private static readonly Option<ulong?>
        SeedOption = Line.OptionalNumber<ulong>("--seed", 0, ulong.MaxValue, "Runs one seed"),
        RunsOption = Line.OptionalNumber<ulong>("--runs", 1, 1_000_000_000, "The number of seeds (default: 10)"),
        FromOption = Line.OptionalNumber<ulong>("--from", 0, ulong.MaxValue / 2, "Sets the first seed (default: 1)"),
        MinutesOption = Line.OptionalNumber<ulong>("--minutes", 1, 100_000, "Runs for so many minutes"),
        HoursOption = Line.OptionalNumber<ulong>("--hours", 1, 1_000_000, "Runs until so many hours were simulated"),
        CommitsOption = Line.OptionalNumber<ulong>("--commits", 1, long.MaxValue,
            "Stops early when so many transactions have committed across groups"),
        SecondsOption = Line.OptionalNumber<ulong>("--seconds", 1, 1_000_000,
            "Sets the simulated seconds under faults (default: 150)"),
        ClientsOption = Line.OptionalNumber<ulong>("--clients", 1, 1000, "Sets the number of clients");
    private static readonly Option<string?>
        WorkloadOption = Line.Text("--workload",
            "Runs only the named workloads: " + string.Join(", ", WorkloadNames)),
        WithoutOption = Line.Text("--without", "Omits planned faults by number, such as 3,5-9"),
        FaultsOption = Line.Text("--faults", "Plans only these kinds of faults, such as memory,kill"),
        WorldOption = Line.Text("--world",
            "Simulates a cluster, or one Raft group of a kind: " + string.Join(", ", RandomFaults.Kinds.Keys));
    private static readonly PlantOption Plant = new(Line);
    private static readonly Option<bool>
        TraceOption = Line.Flag("--trace", "Prints a readable log of every event of one seed"),
        ShrinkOption = Line.Flag("--shrink", "Minimizes a failing seed: less time, fewer faults and fewer clients"),
        OneMachineOption = Line.Flag("--one-machine", "Gives all nodes the address of one machine"),
        SpareNodesOption = Line.Flag("--spare-nodes",
            "Uses four to six nodes that join, leave and lose disks, with three replicas per group"),
        MoveRangesOption = Line.Flag("--move-ranges",
            "Splits, moves and merges ranges at random; clients keep stale maps"),
        RegionsOption = Line.Flag("--regions",
            "Spreads the nodes over three regions that are 30 to 80 ms apart and fail as a whole"),
        PoliciesOption = Line.Flag("--policies",
            "Changes placement policies on five nodes, and implies --regions and --move-ranges"),
        LargeClusterOption = Line.Flag("--large-cluster",
            "Runs the planner on a model of 50 nodes, 64 groups and 1,024 ranges; "
            + "--seed varies the data, and --seconds cuts each phase short without judging it"),
        PagedIndexOption = Line.Flag("--paged-index",
            "Gives the nodes a tiny index budget, and also flips bits in their index pages"),
        EncryptionOption = Line.Flag("--encryption",
            "Encrypts the files, changes the keys at most starts, and rewrites the files meanwhile"),
        MixedSettingsOption = Line.Flag("--mixed-settings",
            "Gives each start of a node other timeouts, clock settings and limits"),
        UpgradeOption = Line.Flag("--upgrade",
            "Starts at the previous cluster version, and raises it during the faults"),
        ForwardOption = Line.Flag("--forward",
            "Sends most calls through another node, which forwards them in peer frames");

    private static IReadOnlyList<string> WorkloadNames =>
        [.. WorkloadList.Names, MembershipRun.Name, QuorumLossRun.Name];

    public static Task<int> RunAsync(string[] args) => Task.FromResult(Run(args, Console.Out, Console.Error));

    public static int Run(IReadOnlyList<string> args, TextWriter output, TextWriter errors)
    {
        try
        {
            string[] words = [.. args.Where(word => word is not ("--help" or "-h"))];
            var parsed = Line.ParseOrThrow(words);
            var wantsHelp = words.Length < args.Count;
            if (!wantsHelp) return (int)Run(parsed, output);

            // The test of the manual adds --help to validate a command without running it.
            _ = OptionsOf(parsed, output);
            Line.WriteHelp(output);
            return 0;
        }
        catch (UsageException wrong)
        {
            errors.WriteLine(wrong.Message);
            return UsageError;
        }
    }

    /// <exception cref="UsageException">The options are invalid.</exception>
    public static SeedRunner RunnerOf(string[] words)
    {
        var parsed = Line.ParseOrThrow(words);
        if (GroupKindOf(parsed) is { } kind)
        {
            return new SeedRunner(seed => Task.FromResult(
                GroupRun.Find(kind, (int)seed) is var (_, check, message) ? $"{check}: {message}" : null))
            {
                LimitFactor = GroupLimitFactor,
            };
        }

        var options = OptionsOf(parsed, TextWriter.Null);
        return new SeedRunner(seed => Task.FromResult(
            Simulator.Run(seed, options) is { Verdict: not SimulationVerdict.Passed } failed
                ? $"{failed.Check}: {failed.Message}" : null));
    }

    private static SimulationVerdict Run(ParseResult parsed, TextWriter output)
    {
        Plant.Activate(parsed);
        if (parsed.GetValue(LargeClusterOption)) return RunLargeCluster(parsed, output);
        if (GroupKindOf(parsed) is { } kind) return RunGroups(kind, parsed, output);
        var options = OptionsOf(parsed, output);
        var explorer = new Explorer(output);
        if (parsed.GetValue(SeedOption) is { } seed)
        {
            if (Array.Exists([RunsOption, HoursOption, MinutesOption, FromOption], o => parsed.GetValue(o) is not null))
                throw new UsageException(
                    "--seed runs one seed: it does not go with --runs, --from, --hours or --minutes");
            if (!parsed.GetValue(ShrinkOption)) return explorer.Run(seed, new Limits(1, null, null), options);
            if (options.Trace is not null) throw new UsageException("--shrink: does not go with --trace");
            return new Shrinker(seed, output).Run(options);
        }
        if (options.Trace is not null || parsed.GetValue(ShrinkOption))
            throw new UsageException($"--{(options.Trace is null ? "shrink" : "trace")}: needs --seed");
        var runs = parsed.GetValue(RunsOption);
        var time = parsed.GetValue(MinutesOption) is { } minutes
            ? TimeSpan.FromMinutes(minutes) : (TimeSpan?)null;
        var simulated = parsed.GetValue(HoursOption) is { } hours
            ? TimeSpan.FromHours(hours) : (TimeSpan?)null;
        var limits = new Limits(runs ?? (time is null && simulated is null ? RunsDefault : null), time, simulated)
        {
            Commits = parsed.GetValue(CommitsOption),
        };
        return explorer.Run(parsed.GetValue(FromOption) ?? 1, limits, options);
    }

    private static SimulationVerdict RunLargeCluster(ParseResult parsed, TextWriter output) =>
        new LargeClusterRun((int)(AtMost(parsed, SeedOption, int.MaxValue) ?? 1), output)
        {
            PhaseTime = parsed.GetValue(SecondsOption) is { } seconds ? TimeSpan.FromSeconds(seconds) : null,
        }.Run() ? SimulationVerdict.Passed : SimulationVerdict.Stuck;

    /// <summary>Returns the kind of single Raft group to simulate, or null for a whole cluster.</summary>
    private static string? GroupKindOf(ParseResult parsed) => parsed.GetValue(WorldOption) switch
    {
        null or Whole => null,
        var kind when RandomFaults.Kinds.ContainsKey(kind) => kind,
        var kind => throw new UsageException(
            $"--world {kind}: unknown; known are {Whole}, {string.Join(", ", RandomFaults.Kinds.Keys)}"),
    };

    private static SimulationVerdict RunGroups(string kind, ParseResult parsed, TextWriter output)
    {
        var seed = AtMost(parsed, SeedOption, int.MaxValue / 2);
        return new GroupExplorer(output).Run(kind, seed ?? AtMost(parsed, FromOption, int.MaxValue / 2) ?? 1,
            seed is null ? AtMost(parsed, RunsOption, 1_000_000) ?? RunsDefault : 1);
    }

    /// <summary>Reads an option for a kind of run that has a lower limit than the option itself.</summary>
    private static ulong? AtMost(ParseResult parsed, Option<ulong?> option, ulong max) =>
        parsed.GetValue(option) is var value && value > max
            ? throw new UsageException($"{option.Name} {value}: expected at most {max}") : value;

    private static SimulationOptions OptionsOf(ParseResult parsed, TextWriter output)
    {
        var options = new SimulationOptions
        {
            Trace = parsed.GetValue(TraceOption) ? output : null, Workload = parsed.GetValue(WorkloadOption),
            Clients = (int?)parsed.GetValue(ClientsOption), OnOneMachine = parsed.GetValue(OneMachineOption),
            OnlyFaults = parsed.GetValue(FaultsOption)?.Split(',') ?? [],
            HasSpareNodes = parsed.GetValue(SpareNodesOption), ChangesPolicies = parsed.GetValue(PoliciesOption),
            MovesRanges = parsed.GetValue(MoveRangesOption) || parsed.GetValue(PoliciesOption),
            Encrypts = parsed.GetValue(EncryptionOption), Forwards = parsed.GetValue(ForwardOption),
            MixesSettings = parsed.GetValue(MixedSettingsOption),
            PagesIndex = parsed.GetValue(PagedIndexOption), Upgrades = parsed.GetValue(UpgradeOption),
            HasRegions = parsed.GetValue(RegionsOption) || parsed.GetValue(PoliciesOption),
        };
        foreach (var name in options.Workload?.Split(',') ?? [])
            if (!WorkloadNames.Contains(name))
                throw new UsageException($"--workload {name}: unknown; known are {string.Join(", ", WorkloadNames)}");
        if (options.Workload?.Split(',') is { Length: > 1 } several
            && several.FirstOrDefault(name => name is MembershipRun.Name or QuorumLossRun.Name) is { } alone)
            throw new UsageException($"--workload {options.Workload}: {alone} goes alone");
        if (options.MovesRanges && options.Workload?.Split(',').FirstOrDefault(name =>
            name is MembershipRun.Name or QuorumLossRun.Name || WorkloadList.NeedsFixedRanges(name)) is { } unable)
            throw new UsageException($"--move-ranges: the workload {unable} needs fixed ranges");
        if (options is { HasRegions: true, Workload: MembershipRun.Name or QuorumLossRun.Name })
            throw new UsageException($"--regions: the workload {options.Workload} has no regions");
        if (parsed.GetValue(SecondsOption) is { } seconds)
            options = options with { Duration = TimeSpan.FromSeconds(seconds) };
        if (parsed.GetValue(WithoutOption) is { } without)
            options = options with
            {
                WithoutFaults = NumberRanges.Parse(without)
                    ?? throw new UsageException($"--without {without}: expected numbers and ranges, such as 3,5-9"),
            };
        return options;
    }
}
