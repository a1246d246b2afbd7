using System.Runtime.InteropServices;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.Scale;

namespace KvStore.Bench.Suite;

/// <summary>Runs the benchmark that <c>tools/bench</c> asks for, and stops its clusters when interrupted.</summary>
internal static class BenchSuite
{
    /// <exception cref="BenchException">A cluster could not be started or measured.</exception>
    public static void Run(Checkout checkout, SuiteOptions options, TextWriter output)
    {
        using var interrupted = new CancellationTokenSource();
        using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt);
        using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt);
        using var workspace = new Workspace(checkout, options, interrupted.Token);
        switch (options.Kind)
        {
            case SuiteKind.Etcd:
                new EtcdComparison(workspace).Run(output);
                new TransactionBench(workspace).Run(output);
                break;
            case SuiteKind.Transactions:
                new TransactionBench(workspace).Run(output);
                if (options.OtherCheckout is { } other) new CheckoutComparison(workspace, new(other)).Run(output);
                break;
            case SuiteKind.Scale: ScaleBench.Run(workspace, options.Scale!, output); break;
            case SuiteKind.EtcdApi:
                new EtcdApiComparison(workspace, options.EtcdApi!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.EtcdCompaction:
                new CompactionBench(workspace, options.EtcdApi!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Tls: new TlsComparison(workspace).Run(output); break;
            case SuiteKind.Restart: RestartBench.Run(workspace, output); break;
            case SuiteKind.Checkout: new CheckoutComparison(workspace, new(options.OtherCheckout!)).Run(output); break;
        }

        void Interrupt(PosixSignalContext signal)
        {
            signal.Cancel = true;
            interrupted.Cancel();
        }
    }
}
