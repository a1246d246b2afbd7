using System.Globalization;
using System.Text.Json.Nodes;

namespace KvStore.Bench.Suite;

/// <summary>Runs each measurement in a new load generator process, and collects the results in a table.</summary>
internal sealed class Measurements(Workspace workspace)
{
    // The load generator's GC generation 0 size, in hexadecimal. These sizes are fastest with both KvStore and etcd: 16
    // MiB when a request carries many operations, and 128 MiB when it carries a single operation.
    private const string BatchedGen0 = "1000000", UnaryGen0 = "8000000";
    private const int QuietSectorsMax = 256, QuietPollsMax = 60;
    private static readonly TimeSpan QuietInterval = TimeSpan.FromSeconds(0.5);

    public BenchTable Table { get; } = new();

    /// <summary>Returns the arguments for one measurement, without those that select the cluster.</summary>
    public static object[] LoadArguments(SuiteOptions options, string operation, int callers) =>
    [
        "--op", operation, "--callers", callers, "--keys", options.Keys, "--seconds", options.Seconds,
        "--warm-up-seconds", options.WarmUpSeconds,
    ];

    /// <summary>Runs one measurement and adds it to the table. A failed measurement is logged and left out.</summary>
    public void Run(string[] target, string operation, int callers, string phase = "")
    {
        if (Measure(target, operation, callers) is not { } result) return;
        if (phase.Length > 0) result["phase"] = phase;
        Table.Add(result.ToJsonString());
    }

    /// <returns>The load generator's report, or null if the measurement failed, which is logged.</returns>
    public JsonNode? Measure(string[] target, string operation, int callers)
    {
        AwaitQuietDisk();
        var isBatched = target.Contains("session") || operation == "txn64";
        var command = new Command(workspace.Checkout.Kvbench,
            [.. target, .. LoadArguments(workspace.Options, operation, callers)])
        {
            Variables = { ["DOTNET_GCgen0size"] = isBatched ? BatchedGen0 : UnaryGen0 },
        };
        var (code, output, errors) = command.TryRun();
        if (code != 0)
        {
            Console.Error.WriteLine($"  failed: {command}: {output} {errors}");
            return null;
        }
        Console.Error.WriteLine($"  {output}");
        return JsonNode.Parse(output);
    }

    /// <summary>
    /// Waits until the machine's disks are almost idle. A cluster defers some writes until its load stops, and those
    /// writes would slow down the next measurement.
    /// </summary>
    public void AwaitQuietDisk()
    {
        for (var poll = 0; poll < QuietPollsMax; poll++)
        {
            var before = SectorsWritten();
            workspace.Interrupted.WaitHandle.WaitOne(QuietInterval);
            workspace.Interrupted.ThrowIfCancellationRequested();
            if (SectorsWritten() - before < QuietSectorsMax) return;
        }
        Console.Error.WriteLine($"  The disk is still busy after {(QuietInterval * QuietPollsMax).TotalSeconds} s.");
    }

    private static long SectorsWritten() => File.ReadLines("/proc/diskstats").Sum(
        line => long.Parse(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)[9], CultureInfo.InvariantCulture));
}
