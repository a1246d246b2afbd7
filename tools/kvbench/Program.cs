using KvStore.Bench;
using KvStore.Bench.Suite;
using KvStore.Bench.Suite.Overload;

if (args is ["suite"] || (args is ["suite", ..] && args.Contains("--help")))
{
    SuiteCommand.WriteHelp(Console.Out);
    return 0;
}
if (args.Length == 0 || args.Contains("--help"))
{
    var command = args switch { ["watch", ..] => WatchBenchOptions.Line, ["leases", ..] => LeaseBenchOptions.Line,
        ["connect", ..] => ConnectBench.Line, ["train", ..] => TrainingLoad.Line, _ => BenchOptions.Line };
    command.WriteHelp(Console.Out);
    return 0;
}
try
{
    if (args is ["suite", var checkout, .. var suite])
    {
        BenchSuite.Run(new Checkout(checkout), SuiteCommand.Parse(suite), Console.Out);
        return 0;
    }
    if (args is ["lacks-baseline", .. var selection])
    {
        Console.WriteLine(SuiteCommand.Parse(selection).LacksBaseline ? "yes" : "no");
        return 0;
    }
    if (args is ["table", var lines])
    {
        BenchTable.Read(lines).Write(Console.Out);
        return 0;
    }
    if (args is ["watch", .. var rest])
        return await new WatchBench(WatchBenchOptions.Parse(rest)).RunAsync(Console.Out);
    if (args is ["leases", .. var others])
        return await new LeaseBench(LeaseBenchOptions.Parse(others)).RunAsync(Console.Out);
    if (args is ["connect", .. var words]) return await ConnectBench.RunAsync(words, Console.Out);
    if (args is ["modest", var endpoints])
    {
        await ModestClient.RunAsync(endpoints, Console.Out);
        return 0;
    }
    if (args is ["train", .. var training])
    {
        await TrainingLoad.RunAsync(training, Console.Out);
        return 0;
    }
    var report = await Loads.RunAsync(BenchOptions.Parse(args));
    Console.WriteLine(report.ToJson());
    return report.Errors > report.Operations / 100 ? 1 : 0;
}
catch (Exception e) when (e is UsageException or BenchException or OperationCanceledException
    or KvStore.Client.KvException or Grpc.Core.RpcException)
{
    Console.Error.WriteLine($"kvbench: {e.Message}");
    return e is UsageException ? 2 : 1;
}
