using System.CommandLine;
using System.Globalization;
using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Reports;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Workloads;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Soak;

/// <summary>Runs every workload under every nemesis sequentially, and then prints a table of the verdicts.</summary>
internal static class MatrixSoak
{
    private static readonly ToolCommand Line = new("soak");
    private static readonly Option<TimeSpan>
        TimeOption = Line.Duration("--time", TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(1), TimeSpan.FromHours(24));
    private static readonly Option<string?>
        WorkloadOption = Line.Text("--workload"),
        NemesisOption = Line.Text("--nemesis"),
        OutOption = Line.Text("--out"),
        ServerOption = Line.Text("--server");
    private static readonly Option<int>
        NodesOption = Line.Choice("--nodes", 3, [3, 5]),
        ClientsOption = Line.Number("--clients", 9, 3, 100);
    private static readonly Option<int?> SeedOption = Line.OptionalNumber("--seed", 0, int.MaxValue - 10_000);

    /// <returns>The exit code: 0 if at least one run took place and all were linearizable, otherwise 1.</returns>
    /// <exception cref="UsageException">An option is invalid.</exception>
    public static async Task<int> RunAsync(IReadOnlyList<string> rest, TextWriter output,
        CancellationToken cancellationToken)
    {
        var parsed = Line.ParseOrThrow(rest);
        var workloads = parsed.GetValue(WorkloadOption) is { } names
            ? [.. names.Split(',').Select(WorkloadList.Find)] : WorkloadList.All;
        var nemeses = parsed.GetValue(NemesisOption) is { } chosen ? NemesisList.Find(chosen)
            : [.. NemesisList.All.Where(nemesis => nemesis is not RecoveryNemesis)];
        var directory =
            Path.GetFullPath(
                parsed.GetValue(OutOption)
                    ?? Path.Combine(RunCommand.ResultsDirectory(),
                        FormattableString.Invariant($"{DateTime.UtcNow:yyyyMMdd-HHmmss}-soak")));
        if (Directory.Exists(directory)) throw new UsageException($"--out {directory}: already exists");
        var time = parsed.GetValue(TimeOption);
        var seed = parsed.GetValue(SeedOption) ?? (Environment.TickCount & int.MaxValue);
        var lines = new List<string>();
        var (ran, failed) = (0, 0);
        var failovers = new List<TimeSpan>();
        foreach (var workload in workloads)
        {
            foreach (var nemesis in nemeses)
            {
                if (nemesis.Unavailable is { } reason)
                {
                    lines.Add(Row(workload.Name, nemesis.Name, $"skipped: {reason}"));
                    continue;
                }

                var result = await JepsenRun.RunAsync(new RunOptions
                {
                    Workload = nemesis is RecoveryNemesis ? QuorumLossHistory.Adapt(workload) : workload,
                    Nemeses = [nemesis],
                    Time = time,
                    Nodes = parsed.GetValue(NodesOption),
                    Clients = parsed.GetValue(ClientsOption),
                    Seed = seed++,
                    Directory = Path.Combine(directory, $"{workload.Name}-{nemesis.Name}"),
                    Server = parsed.Server(ServerOption),
                }, output, cancellationToken);
                ran++;
                failovers.AddRange(result.Failover.Times);
                if (result.ExitCode != 0) failed++;
                lines.Add(Row(workload.Name, nemesis.Name, string.Create(CultureInfo.InvariantCulture,
                    $"{result,-16} {result.Faults.Count,4} faults {result.Count(Outcome.Completed),8} done {result.Count(Outcome.Failed),6} failed {result.Count(Outcome.Unknown),5} unknown")));
            }
        }

        output.WriteLine();
        foreach (var line in lines) output.WriteLine(line);
        if (failovers.Count > 0)
        {
            var all = new FailoverTimes([.. failovers.Order()]);
            output.WriteLine(
                string.Create(CultureInfo.InvariantCulture,
                    $"leader killed: next acknowledged write of its group after p50 {all.P50.TotalMilliseconds:0} ms, p99 {all.P99.TotalMilliseconds:0} ms ({all.Times.Count} times)"));
        }

        output.WriteLine($"{ran - failed} of {ran} runs linearizable, {lines.Count - ran} skipped");
        return failed == 0 && ran > 0 ? 0 : 1;
    }

    private static string Row(string workload, string nemesis, string result) =>
        $"{workload,-12} {nemesis,-10} {result}";
}
