using System.Diagnostics;

namespace KvStore.Jepsen.Recording;

/// <summary>The read consistency and the rate limit that all clients of a run share. Thread-safe.</summary>
/// <param name="rate">The most operations per second, or null for no limit.</param>
internal sealed class ClientHabits(int? rate)
{
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly Lock _gate = new();
    private TimeSpan _nextTurn;

    /// <summary>Whether gets of single keys are stale reads, which are not linearizable.</summary>
    public bool ReadsStale { get; init; }

    /// <summary>Waits for an operation's turn. Unused turns are lost, so no burst follows an outage.</summary>
    public Task WaitForTurnAsync()
    {
        if (rate is not { } perSecond) return Task.CompletedTask;
        lock (_gate)
        {
            var now = Stopwatch.GetElapsedTime(_start);
            var turn = _nextTurn > now ? _nextTurn : now;
            _nextTurn = turn + (TimeSpan.FromSeconds(1) / perSecond);
            return Task.Delay(turn - now);
        }
    }
}
