using System.CommandLine;
using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Network;
using KvStore.Jepsen.Processes;
using KvStore.Jepsen.Workloads;

namespace KvStore.Jepsen.Runs;

/// <summary>The <c>run</c> command, which runs one workload under the selected nemeses.</summary>
internal static class RunCommand
{
    public const string Usage =
        "run [--workload cas] --nemesis NAME[,NAME…] [--time 60s] [--nodes 1|3|5] [--clients N] [--seed N] "
        + "[--out DIR] [--set NAME=VALUE[,…]] [--processors N] "
        + "[--plant NAME] [--secure] [--followers] [--upgrade-from SERVER] [--regions eu,us,ap] [--round-trip 60ms] "
        + "[--jitter 20ms] [--bandwidth MIB]";
    private static readonly TimeSpan TimeMax = TimeSpan.FromHours(24), DelayMax = TimeSpan.FromMilliseconds(400);

    private static readonly ToolCommand Line = new("run");
    private static readonly Option<string?>
        WorkloadOption = Line.Text("--workload"),
        NemesisOption = Line.Text("--nemesis");
    private static readonly Option<TimeSpan>
        TimeOption = Line.Duration("--time", TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(1), TimeMax);
    private static readonly Option<int?> NodesOption = Line.Choice<int?>("--nodes", null, [1, 3, 5]);
    private static readonly Option<int> ClientsOption = Line.Number("--clients", 9, 3, 100);
    private static readonly Option<int?> SeedOption = Line.OptionalNumber("--seed", 0, int.MaxValue);
    private static readonly Option<string?>
        OutOption = Line.Text("--out"),
        PlantOption = Line.Text("--plant"),
        ServerOption = Line.Text("--server"),
        SetOption = Line.Text("--set"),
        KvctlOption = Line.Text("--kvctl"),
        UpgradeFromOption = Line.Text("--upgrade-from"),
        RegionsOption = Line.Text("--regions");
    private static readonly Option<TimeSpan>
        RoundTripOption = Line.Duration("--round-trip", RegionLayout.Usual.RoundTrip, TimeSpan.Zero, DelayMax),
        JitterOption = Line.Duration("--jitter", TimeSpan.Zero, TimeSpan.Zero, DelayMax);
    private static readonly Option<int?>
        BandwidthOption = Line.OptionalNumber("--bandwidth", 1, 1024),
        ProcessorsOption = Line.OptionalNumber("--processors", 1, 256);
    private static readonly Option<bool>
        SecureOption = Line.Flag("--secure"),
        FollowersOption = Line.Flag("--followers");

    /// <returns>The exit code: 0 if the verdict is linearizable, otherwise 1.</returns>
    /// <exception cref="UsageException">An option is invalid.</exception>
    public static async Task<int> RunAsync(IReadOnlyList<string> rest, TextWriter output,
        CancellationToken cancellationToken)
    {
        var parsed = Line.ParseOrThrow(rest);
        var workload = WorkloadList.Find(parsed.GetValue(WorkloadOption) ?? "cas");
        var nemeses =
            NemesisList.Find(
                parsed.GetValue(NemesisOption)
                    ?? throw new UsageException(
                        "--nemesis is missing; expected one of "
                        + $"{string.Join(", ", NemesisList.All.Select(n => n.Name))}, none"));
        if (nemeses.Any(n => n.Wiring == NetworkMode.Packets)
            && nemeses.FirstOrDefault(n => n.Wiring == NetworkMode.Proxies) is { } other)
            throw new UsageException(
                $"--nemesis: packets cannot be combined with {other.Name}, which needs proxies between the nodes");
        if (nemeses.Any(n => n is RecoveryNemesis)) workload = QuorumLossHistory.Adapt(workload);
        var isSecure = parsed.GetValue(SecureOption);
        if (isSecure && !workload.SupportsTls)
            throw new UsageException($"--secure: the clients of the workload {workload.Name} do not use TLS");
        if (parsed.GetValue(FollowersOption) && !workload.PicksNodes)
            throw new UsageException(
                $"--followers: the workload {workload.Name} cannot choose its nodes; use http or etcd");
        if (isSecure) nemeses = [.. nemeses, new TlsNemesis()];
        if (parsed.EarlierServer(UpgradeFromOption) is { } earlier)
            nemeses = [.. nemeses, new UpgradeNemesis(earlier, parsed.Server(ServerOption), nemeses)];
        var directory = parsed.GetValue(OutOption)
            ?? Path.Combine(ResultsDirectory(),
                FormattableString.Invariant(
                    $"{DateTime.UtcNow:yyyyMMdd-HHmmss}-{workload.Name}-{string.Join('-', nemeses.Select(n => n.Name).DefaultIfEmpty("none"))}"));
        if (Directory.Exists(directory) || File.Exists(directory))
            throw new UsageException($"--out {directory}: already exists");
        var nodes = parsed.GetValue(NodesOption) ?? (nemeses.Any(n => n.MovesReplicas) ? 5 : 3);
        if (nodes == 1 && nemeses.FirstOrDefault(n => n is not (KillNemesis or MoveNemesis)) is { } needy)
            throw new UsageException($"--nodes 1: the nemesis {needy.Name} needs at least three nodes");
        var regions = ReadRegions(parsed, nodes);
        if ((regions is not null || nemeses.Any(n => n.NeedsRegions))
            && nemeses.FirstOrDefault(n => n is UpgradeNemesis or PacketNemesis) is { } unfit)
            throw new UsageException($"regions cannot be combined with {unfit.Name}, because they need proxies "
                + "between the nodes and the current server");
        var options = new RunOptions
        {
            Arguments = rest,
            Workload = workload,
            Nemeses = nemeses,
            Time = parsed.GetValue(TimeOption),
            Nodes = nodes,
            Regions = regions,
            Clients = parsed.GetValue(ClientsOption),
            Seed = parsed.GetValue(SeedOption) ?? (Environment.TickCount & int.MaxValue),
            Directory = Path.GetFullPath(directory),
            Server = parsed.Server(ServerOption),
            Kvctl = isSecure || workload.NeedsTls ? parsed.Kvctl(KvctlOption) : null,
            CallsFollowers = parsed.GetValue(FollowersOption),
            Plant = parsed.GetValue(PlantOption),
            Settings = ParseSettings(parsed.GetValue(SetOption)),
            Processors = parsed.GetValue(ProcessorsOption),
        };
        return (await JepsenRun.RunAsync(options, output, cancellationToken)).ExitCode;
    }

    /// <returns>Null if the command line has none of the options.</returns>
    private static RegionLayout? ReadRegions(ParseResult parsed, int nodes)
    {
        Option[] options = [RegionsOption, RoundTripOption, JitterOption, BandwidthOption];
        if (!options.Any(option => parsed.GetResult(option) is { Implicit: false })) return null;
        var names = parsed.GetValue(RegionsOption)?.Split(',') ?? RegionLayout.Usual.Names;
        if (names.Contains("") || names.Distinct().Count() < 2 || names.Count > nodes)
            throw new UsageException(
                $"--regions {parsed.GetValue(RegionsOption)}: expected 2 to {nodes} regions, such as eu,us,ap");
        return new RegionLayout(names)
        {
            RoundTrip = parsed.GetValue(RoundTripOption), Jitter = parsed.GetValue(JitterOption),
            BytesPerSecond = (parsed.GetValue(BandwidthOption) ?? 0L) << 20,
        };
    }

    private static Dictionary<string, string> ParseSettings(string? text)
    {
        var settings = new Dictionary<string, string>();
        foreach (var setting in text?.Split(',') ?? [])
            if (setting.Split('=', 2) is not [{ Length: > 0 } name, var value] || !settings.TryAdd(name, value))
                throw new UsageException($"--set {text}: expected NAME=VALUE[,NAME=VALUE…] with different names");
        return settings;
    }

    /// <summary>
    /// Returns the default parent directory for results: KVSTORE_JEPSEN_RESULTS if it is set, otherwise jepsen-results
    /// in the current directory.
    /// </summary>
    public static string ResultsDirectory() =>
        Path.Combine(Environment.GetEnvironmentVariable("KVSTORE_JEPSEN_RESULTS") is { Length: > 0 } given
            ? given : "jepsen-results");
}
