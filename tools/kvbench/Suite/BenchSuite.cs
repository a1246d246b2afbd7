using System.Runtime.InteropServices;
using KvStore.Bench.Suite.Production;
using KvStore.Bench.Suite.Ycsb;

namespace KvStore.Bench.Suite;

/// <summary>Runs the benchmark that <c>tools/bench</c> asks for, and stops its clusters when interrupted.</summary>
internal static class BenchSuite
{
    /// <exception cref="BenchException">
    /// A cluster could not be measured, or a result missed its performance floor (see <c>Floors</c>).
    /// </exception>
    public static void Run(Checkout checkout, SuiteOptions options, TextWriter output)
    {
        using var interrupted = new CancellationTokenSource();
        using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt);
        using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt);
        using var workspace = new Workspace(checkout, options, interrupted.Token);
        options.Benchmark.RunAsync(workspace, output).GetAwaiter().GetResult();
        if (options is { Rows: [], Against: { } baseline }) new CheckoutComparison(workspace, baseline).Run(output);

        void Interrupt(PosixSignalContext signal)
        {
            signal.Cancel = true;
            interrupted.Cancel();
        }
    }

    public static async Task RunDefaultAsync(Workspace workspace, TextWriter output)
    {
        var (options, floors) = (workspace.Options, new EtcdComparison(workspace).Run(output));
        new TransactionBench(workspace).Run(output);
        using var production = workspace.With(options with
        {
            Leaders = LeaderPlacement.Spread, Callers = [64], WarmUpSeconds = 1,
            Rounds = Math.Min(options.Rounds, 3), Seconds = Math.Min(options.Seconds, 2),
        });
        await new ProductionBench(production, floors).RunAsync(output);
        await new YcsbComparison(production, YcsbOptions.AllWorkloads).RunAsync(output);
        floors.Check(output);
    }

    public static async Task RunProductionAsync(Workspace workspace, TextWriter output)
    {
        var floors = new Floors();
        await new ProductionBench(workspace, floors).RunAsync(output);
        floors.Check(output);
    }
}
