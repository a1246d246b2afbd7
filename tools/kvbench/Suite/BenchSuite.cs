using System.Runtime.InteropServices;
using KvStore.Bench.Suite.Cliffs;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.HttpApi;
using KvStore.Bench.Suite.Indexes;
using KvStore.Bench.Suite.Large;
using KvStore.Bench.Suite.Production;
using KvStore.Bench.Suite.RealData;
using KvStore.Bench.Suite.Regions;
using KvStore.Bench.Suite.Scale;
using KvStore.Bench.Suite.Ycsb;

namespace KvStore.Bench.Suite;

/// <summary>Runs the benchmark that <c>tools/bench</c> asks for, and stops its clusters when interrupted.</summary>
internal static class BenchSuite
{
    /// <exception cref="BenchException">A cluster could not be measured, or a floor was missed.</exception>
    public static void Run(Checkout checkout, SuiteOptions options, TextWriter output)
    {
        using var interrupted = new CancellationTokenSource();
        using var onInterrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Interrupt);
        using var onTerminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Interrupt);
        using var workspace = new Workspace(checkout, options, interrupted.Token);
        var floors = new Floors();
        switch (options.Kind)
        {
            case SuiteKind.Etcd:
                new EtcdComparison(workspace, floors).Run(output);
                new TransactionBench(workspace).Run(output);
                using (var production = workspace.With(options.ForProductionSetup()))
                {
                    new ProductionBench(production, floors).RunAsync(output).GetAwaiter().GetResult();
                    new YcsbComparison(production, YcsbOptions.AllWorkloads).RunAsync(output).GetAwaiter().GetResult();
                }
                floors.Check(output);
                break;
            case SuiteKind.Production:
                new ProductionBench(workspace, floors).RunAsync(output).GetAwaiter().GetResult();
                floors.Check(output);
                if (options.OtherCheckout is { } old) new CheckoutComparison(workspace, new(old)).Run(output);
                break;
            case SuiteKind.Ycsb:
                new YcsbComparison(workspace, options.Ycsb!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Sweep:
                new RateSweep(workspace, options.Ycsb!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Transactions:
                new TransactionBench(workspace).Run(output);
                if (options.OtherCheckout is { } other) new CheckoutComparison(workspace, new(other)).Run(output);
                break;
            case SuiteKind.Scale: ScaleBench.Run(workspace, options.Scale!, output); break;
            case SuiteKind.Cliffs:
                new CliffBench(workspace, options.Cliffs!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Regions:
                new RegionBench(workspace, options.Regions!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Large:
                new LargeBench(workspace, options.Large!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.RealData:
                new RealDataBench(workspace, options.RealData!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Indexes:
                new IndexBench(workspace, options.Indexes!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.EtcdApi:
                new EtcdApiComparison(workspace).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.EtcdCompaction:
                new CompactionBench(workspace, options.EtcdApi!).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.HttpApi: new HttpApiComparison(workspace).RunAsync(output).GetAwaiter().GetResult(); break;
            case SuiteKind.Encryption:
                new EncryptionComparison(workspace).RunAsync(output).GetAwaiter().GetResult();
                break;
            case SuiteKind.Tls: new TlsComparison(workspace).Run(output); break;
            case SuiteKind.Checkout: new CheckoutComparison(workspace, new(options.OtherCheckout!)).Run(output); break;
        }

        void Interrupt(PosixSignalContext signal)
        {
            signal.Cancel = true;
            interrupted.Cancel();
        }
    }
}
