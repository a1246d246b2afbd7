using System.Diagnostics;
using System.Globalization;
using KvStore.Client;

namespace KvStore.Jepsen.Scans;

/// <summary>
/// The client whose small calls must not notice the large reads. It has its own process, because it would otherwise
/// wait behind the readers in their thread pool. One line of input starts a measurement, and the next one ends it.
/// </summary>
internal sealed class Bystander(IEnumerable<string> endpoints) : IDisposable
{
    public const string Command = "bystander";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    private readonly Process _process = Process.Start(new ProcessStartInfo("dotnet",
        [Path.Combine(AppContext.BaseDirectory, "KvStore.Jepsen.dll"), "soak", Command, .. endpoints])
    {
        RedirectStandardInput = true, RedirectStandardOutput = true,
    })!;

    /// <summary>Runs the bystander's process until its input is closed.</summary>
    public static async Task<int> RunAsync(string[] endpoints, TextWriter output)
    {
        await using var client = KvClient.Create(endpoints, new KvClientOptions { Timeout = TimeSpan.FromSeconds(60) });
        while (Console.ReadLine() is not null)
            output.WriteLine(await CallAsync(client, until: Task.Factory.StartNew(Console.ReadLine,
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        return 0;
    }

    public async Task<TimeSpan> MeasureLongestCallAsync(Func<Task> during)
    {
        await _process.StandardInput.WriteLineAsync();
        await during();
        await _process.StandardInput.WriteLineAsync();
        return TimeSpan.Parse(await _process.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException("A small call has failed."), CultureInfo.InvariantCulture);
    }

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    /// <summary>Puts and gets a key in the scanned group and in another one, and returns the longest time.</summary>
    private static async Task<TimeSpan> CallAsync(KvClient client, Task until)
    {
        var longest = TimeSpan.Zero;
        do
        {
            foreach (var name in (string[])[ScannedData.Keyspace, "default"])
            {
                var keyspace = client.Keyspace(name);
                await TimeAsync(async () => await keyspace.PutAsync("bystander", "1"));
                await TimeAsync(async () => await keyspace.GetAsync("bystander"));
            }
        }
        while (await Task.WhenAny(until, Task.Delay(Interval)) != until);
        return longest;

        async Task TimeAsync(Func<Task> call)
        {
            var began = Stopwatch.GetTimestamp();
            await call();
            if (Stopwatch.GetElapsedTime(began) is var time && time > longest) longest = time;
        }
    }
}
