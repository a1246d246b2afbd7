using System.Diagnostics;

namespace KvStore.Bench.Suite;

/// <summary>Measures how long a killed node takes to serve again, and how much memory it then uses.</summary>
internal static class RestartBench
{
    private const int Restarts = 3;

    public static void Run(Workspace workspace, TextWriter output)
    {
        var keys = workspace.Options.Keys;
        using var cluster = LocalCluster.Start(workspace, workspace.Checkout, workspace.Options.BasePort);
        // The get workload writes every key once before it reads.
        new Command(workspace.Checkout.Kvbench,
            ["--target", "session", .. cluster.LoadArguments, "--op", "get", "--keys", keys, "--seconds", 1]).Run();
        for (var restart = 0; restart < Restarts; restart++)
        {
            cluster.Local("kill", 1);
            var clock = Stopwatch.StartNew();
            cluster.Local("restart", 1); // This returns when /readyz succeeds.
            output.WriteLine($"{keys} records of 116 bytes: serving again after {clock.ElapsedMilliseconds} ms, "
                + $"{cluster.Nodes().First().WorkingSet64 >> 20} MB resident");
        }
    }
}
