using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;

namespace KvStore.Bench.Suite.Overload;

/// <summary>Runs a <see cref="ModestClient"/>, and collects its calls. Both processes read the same clock.</summary>
internal sealed class ModestProcess : IDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private readonly Process _process;
    private readonly Task<string> _errors;
    private readonly ConcurrentQueue<ModestCall> _calls = [];
    private int _lostLocks;

    public ModestProcess(LocalCluster cluster)
    {
        _process = new Command(Environment.ProcessPath!, "modest", string.Join(',', cluster.Endpoints))
        {
            HasInput = true,
        }.Start();
        _errors = _process.StandardError.ReadToEndAsync();
        _process.OutputDataReceived += (_, line) => Read(line.Data);
        _process.BeginOutputReadLine();
    }

    public int LostLocks => Volatile.Read(ref _lostLocks);

    /// <summary>Waits until all calls that are due before a timestamp have returned, and returns them.</summary>
    /// <exception cref="BenchException">The process has exited.</exception>
    public async Task<List<ModestCall>> AwaitCallsAsync(long before, CancellationToken interrupted)
    {
        while (true)
        {
            if (_process.HasExited) throw new BenchException($"The modest client has exited: {await _errors}");

            // The calls are due at fixed intervals, so a longer gap means that a call is still in progress.
            var calls = _calls.OrderBy(call => call.Due).ToList();
            var gapMax = 1.5 * Stopwatch.Frequency / ModestClient.CallsPerSecond;
            var complete = calls.TakeWhile((call, i) => i == 0 || call.Due - calls[i - 1].Due < gapMax).ToList();
            if (complete is [.., var last] && last.Due >= before) return complete.FindAll(call => call.Due < before);

            await Task.Delay(PollInterval, interrupted);
        }
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private void Read(string? line)
    {
        if (line == "lost") Interlocked.Increment(ref _lostLocks);
        if (line?.Split(' ') is not [var due, var end, var result]) return;

        _calls.Enqueue(new(long.Parse(due, CultureInfo.InvariantCulture), long.Parse(end, CultureInfo.InvariantCulture),
            HasFailed: result != "ok", IsUnknown: result == "unknown"));
    }
}

internal sealed record ModestCall(long Due, long End, bool HasFailed, bool IsUnknown)
{
    public double Milliseconds => Stopwatch.GetElapsedTime(Due, End).TotalMilliseconds;
}
