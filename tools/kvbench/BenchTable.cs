using System.Globalization;
using System.Text.Json;

namespace KvStore.Bench;

/// <summary>
/// Combines the reports of many runs into one table of medians over the rounds. The table compares KvStore with etcd,
/// and with DotNext if that was measured. If some runs used a secured cluster, it compares that cluster with a
/// plain-text cluster instead. Each ratio is computed per round before the median is taken.
/// </summary>
internal sealed class BenchTable
{
    private sealed record Run(string Target, string Op, int Callers, string Phase, double OpsPerSecond, double P50,
        double P99, double? ServerMicroseconds);

    public const string SecurePhase = "secure";
    private readonly List<Run> _runs = [];

    /// <exception cref="UsageException">A line is not the report of a run.</exception>
    public static BenchTable Read(string path)
    {
        var table = new BenchTable();
        foreach (var line in File.ReadLines(path))
        {
            try
            {
                table.Add(line);
            }
            catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException)
            {
                throw new UsageException($"{path}: '{line}' is not a line that kvbench printed");
            }
        }

        return table;
    }

    /// <summary>Adds the line of JSON that one measurement printed.</summary>
    public void Add(string line)
    {
        using var json = JsonDocument.Parse(line);
        var run = json.RootElement;
        _runs.Add(new Run(Text(run, "target"), Text(run, "op"), run.GetProperty("callers").GetInt32(),
            run.TryGetProperty("phase", out var phase) ? phase.GetString()! : "",
            run.GetProperty("ops_per_second").GetDouble(), run.GetProperty("p50_us").GetDouble(),
            run.GetProperty("p99_us").GetDouble(),
            run.TryGetProperty(BenchReport.ServerCpuField, out var cpu) ? cpu.GetDouble() : null));
    }

    /// <summary>
    /// The median ratio of the target's throughput to etcd's throughput with unary calls, or null if either was not
    /// measured.
    /// </summary>
    public double? ThroughputRatio(string target, string op, int callers) =>
        MedianRatio(Of(target, op, callers, ""), EtcdUnary(op, callers), r => r.OpsPerSecond);

    /// <summary>The median ratio of the target's p50 latency to etcd's, or null if either was not measured.</summary>
    public double? LatencyRatio(string target, string op, int callers) =>
        MedianRatio(Of(target, op, callers, ""), EtcdUnary(op, callers), r => r.P50);

    /// <summary>
    /// The median ratio of the target's put throughput to etcd's throughput with transactions of 64 puts, or null if
    /// either was not measured. Both have the same number of puts in flight.
    /// </summary>
    public double? Txn64Ratio(string target, int callers) =>
        MedianRatio(Of(target, "put", callers, ""), EtcdTxn64(callers), r => r.OpsPerSecond);

    /// <summary>The median CPU time of the servers per put, or null if it was not measured.</summary>
    public double? ServerMicrosecondsPerPut(string target, int callers) =>
        ServerMicroseconds(Of(target, "put", callers, ""));

    public void Write(TextWriter output)
    {
        if (_runs.Exists(r => r.Phase == SecurePhase)) WriteBesidePlain(output);
        else WriteBesideOthers(output);
    }

    private void WriteBesidePlain(TextWriter output)
    {
        output.WriteLine("| load | callers | plain, ops/s | secured, ops/s | secured / plain |");
        output.WriteLine("|---|---|---|---|---|");
        foreach (var secured in _runs.Where(r => r.Phase == SecurePhase).GroupBy(r => (r.Target, r.Op, r.Callers)))
        {
            var (target, op, callers) = secured.Key;
            if (Of(target, op, callers, "") is not { Count: > 0 } plain) continue;
            output.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"| {target} {op} | {callers} | {Median(plain.Select(r => r.OpsPerSecond)):N0} "
                + $"| {Median(secured.Select(r => r.OpsPerSecond)):N0} "
                + $"| {Median(secured.Zip(plain, (a, b) => a.OpsPerSecond / b.OpsPerSecond)):P0} |"));
        }
    }

    private void WriteBesideOthers(TextWriter output)
    {
        var hasPeer = _runs.Any(r => r.Target == "dotnext");
        output.WriteLine(
            $"| load | callers | ops/s | p50 µs | p99 µs | server CPU µs per operation | × etcd unary | × etcd txn of 64, as many puts at once | × etcd's best txn of 64 |{(hasPeer ? " × DotNext |" : "")}");
        output.WriteLine($"|---|---|---|---|---|---|---|---|---|{(hasPeer ? "---|" : "")}");
        foreach (var group in _runs.GroupBy(r => (r.Target, r.Op, r.Callers, r.Phase)).OrderBy(g => g.Key.Op == "get")
            .ThenBy(g => g.Key.Callers).ThenBy(g => !IsOurs(g.Key.Target))
            .ThenBy(g => g.Key.Target, StringComparer.Ordinal).ThenBy(g => g.Key.Phase, StringComparer.Ordinal))
        {
            var (target, op, callers, phase) = group.Key;
            var name = target switch { "session" => "KvStore Session", "unary" => "KvStore unary",
                "dotnext" => "DotNext", _ => "etcd" };
            var isOurs = IsOurs(target);
            var etcd = EtcdUnary(op == "get" ? "get" : "put", callers);
            var batches = op == "put" ? EtcdTxn64(callers) : [];
            var best = op == "put"
                ? _runs.Where(r => r.Op == "txn64").GroupBy(r => r.Callers).Select(g => g.ToList()).MaxBy(
                    g => Median(g.Select(r => r.OpsPerSecond))) ?? [] : [];
            output.WriteLine(string.Create(CultureInfo.InvariantCulture,
                $"| {name} {op}{(phase.Length > 0 ? $" ({phase})" : "")} | {callers} | {Median(group.Select(r => r.OpsPerSecond)):N0} | {Median(group.Select(r => r.P50)):N0} | {Median(group.Select(r => r.P99)):N0} | {ServerMicroseconds(group):N1} | {Ratio(isOurs, group, etcd)} | {Ratio(isOurs, group, batches)} | {Ratio(isOurs, group, best)} |{(hasPeer ? $" {Ratio(isOurs, group, Of("dotnext", op, callers, ""))} |" : "")}"));
        }

        if (LatencyRatio("session", "put", 1) is { } latency)
            output.WriteLine(
                string.Create(CultureInfo.InvariantCulture, $"\nOne caller's put p50: {latency:0.00} of etcd's."));
    }

    private static double? ServerMicroseconds(IEnumerable<Run> runs) =>
        runs.Select(r => r.ServerMicroseconds).OfType<double>().ToList() is { Count: > 0 } all ? Median(all) : null;

    private static bool IsOurs(string target) => target is "session" or "unary";

    private List<Run> Of(string target, string op, int callers, string phase) =>
        [.. _runs.Where(r => r.Target == target && r.Op == op && r.Callers == callers && r.Phase == phase)];

    private List<Run> EtcdUnary(string op, int callers) => Of("etcd", op, callers, op == "get" ? "fresh" : "");

    private List<Run> EtcdTxn64(int callers) => Of("etcd", "txn64", callers / Loads.PutsPerTransaction, "");

    private static double? MedianRatio(List<Run> ours, List<Run> theirs, Func<Run, double> figure) =>
        ours.Count == 0 || theirs.Count == 0 ? null : Median(ours.Zip(theirs, (a, b) => figure(a) / figure(b)));

    private static string Ratio(bool isOurs, IEnumerable<Run> ours, List<Run> theirs) =>
        !isOurs || theirs.Count == 0
            ? "" : Median(ours.Zip(theirs, (a, b) => a.OpsPerSecond / b.OpsPerSecond)).ToString("0.0",
                CultureInfo.InvariantCulture);

    public static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return sorted.Count % 2 == 1
            ? sorted[sorted.Count / 2] : (sorted[sorted.Count / 2 - 1] + sorted[sorted.Count / 2]) / 2;
    }

    private static string Text(JsonElement run, string name) => run.GetProperty(name).GetString()!;
}
