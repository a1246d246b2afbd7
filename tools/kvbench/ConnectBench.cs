using System.Collections.Concurrent;
using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using KvStore.Client;

namespace KvStore.Bench;

/// <summary>One measurement of many clients that connect at the same moment.</summary>
internal static class ConnectBench
{
    public static readonly ToolCommand Line = ClusterAccess.NewCommand("connect", """
        Lets clients connect at once, each with connections of its own, and get a key; prints one line of JSON.

        kvbench connect --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]

        Times count from the common start, when the clients have read their certificates.
        "client_cpu_ms" is the processor time that this process took until the last was served.
        Exit codes: 0 all were served, 1 not within a minute, 2 wrong usage.
        """);

    private static readonly Option<int>
        ClientsOption = Line.Number("--clients", 1000, 1, 20_000, "The number of clients");

    private static readonly TimeSpan TimeLimit = TimeSpan.FromMinutes(1);

    /// <exception cref="UsageException">An argument is unknown, missing or out of its limits.</exception>
    public static async Task<int> RunAsync(string[] args, TextWriter output)
    {
        var parsed = Line.ParseOrThrow(args);
        var cluster = new ClusterAccess(parsed);
        var count = parsed.GetValue(ClientsOption);
        var options = cluster.Options();
        options.Timeout = options.ConnectTimeout = TimeLimit;
        var clients = Enumerable.Range(0, count).Select(_ => KvClient.Create(cluster.Endpoints, options)).ToList();
        var used = Environment.CpuUsage.TotalTime;
        var clock = Stopwatch.StartNew();
        var failures = new ConcurrentQueue<string>();
        var served = await Task.WhenAll(clients.Select(async client =>
        {
            try
            {
                await client.GetAsync("bench");
            }
            catch (KvException e)
            {
                failures.Enqueue(e.Message);
            }

            return clock.ElapsedMilliseconds;
        }));
        Array.Sort(served);
        await output.WriteLineAsync(new JsonObject
        {
            ["clients"] = count, ["failed"] = failures.Count,
            ["half_done_ms"] = served[count / 2], ["all_done_ms"] = served[^1],
            ["client_cpu_ms"] = (long)(Environment.CpuUsage.TotalTime - used).TotalMilliseconds,
        }.ToJsonString());
        foreach (var client in clients) await client.DisposeAsync();
        if (!failures.TryPeek(out var first)) return 0;
        await Console.Error.WriteLineAsync($"kvbench: {first}");
        return 1;
    }
}
