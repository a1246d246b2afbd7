using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Bench.Suite.Overload;

/// <summary>
/// The command <c>kvbench modest ENDPOINTS</c>: a client of the .NET SDK that holds locks and makes a few calls. It has
/// its own process, so that the pauses of the load generator do not delay it. It prints one line per call, with the
/// timestamps of its due time and its end, and "ok", "failed" or "unknown". A lost lock prints "lost".
/// </summary>
internal static class ModestClient
{
    public const int CallsPerSecond = 50, Locks = 8;

    /// <summary>Runs until the standard input is closed.</summary>
    public static async Task RunAsync(string endpoints, TextWriter output)
    {
        await using var client = await KvClient.ConnectAsync(endpoints.Split(','), new KvClientOptions());
        for (var number = 0; number < Locks; number++)
        {
            var held = await client.Locks.AcquireAsync($"modest-{number}");
            held.Lost.Register(() => output.WriteLine("lost"));
        }

        var end = Task.Factory.StartNew(Console.In.ReadToEnd, CancellationToken.None, TaskCreationOptions.LongRunning,
            TaskScheduler.Default);
        var started = Stopwatch.GetTimestamp();
        for (var number = 0L; !end.IsCompleted; number++)
        {
            var due = started + (number * Stopwatch.Frequency / CallsPerSecond);
            while (-Stopwatch.GetElapsedTime(due) is { Ticks: > 0 } early)
                Thread.Sleep((int)early.TotalMilliseconds + 1);
            _ = CallAsync(client, number, due, output);
        }
    }

    private static async Task CallAsync(KvClient client, long number, long due, TextWriter output)
    {
        // The keys differ, because a call would wait for the earlier calls on its key.
        var key = $"{Data.RecordSet.FourRanges[(int)(number / 2 % 4)]}/modest/{number % 1000}";
        var result = "ok";
        try
        {
            if (number % 2 == 0) await client.PutAsync(key, "value");
            else await client.GetAsync(key);
        }
        catch (KvException e)
        {
            result = e.OutcomeUnknown ? "unknown" : "failed";
        }
        await output.WriteLineAsync($"{due} {Stopwatch.GetTimestamp()} {result}");
    }
}
