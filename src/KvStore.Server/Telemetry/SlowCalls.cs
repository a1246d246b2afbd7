using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Breaks down the duration of slow calls by stage, and passes the calls to the history and to the log. It logs at most
/// one line per second, because slow calls tend to come in thousands. The log never names a key. Thread-safe.
/// </summary>
internal sealed class SlowCalls(ILogger logger)
{
    private static readonly TimeSpan Pace = TimeSpan.FromSeconds(1);

    private long _logLimit = long.MaxValue;
    private long _historyLimit = long.MaxValue;
    private long _nextLine = long.MinValue;
    private long _withheld;

    public SlowCallHistory History { get; } = new();

    /// <summary>Calls that take longer go into the history. Null if the history is disabled.</summary>
    public TimeSpan? HistoryLimit =>
        Volatile.Read(ref _historyLimit) is < long.MaxValue and var ticks ? new TimeSpan(ticks) : null;

    public void Change(KvStoreServerOptions options)
    {
        Volatile.Write(ref _logLimit, TicksOf(options.SlowCallMilliseconds));
        Volatile.Write(ref _historyLimit,
            options.TestEveryCallIsSlow ? 0 : TicksOf(options.SlowCallHistoryMilliseconds));

        static long TicksOf(int limit) => limit == 0 ? long.MaxValue : limit * TimeSpan.TicksPerMillisecond;
    }

    public bool IsSlow(TimeSpan duration) =>
        duration.Ticks > Math.Min(Volatile.Read(ref _logLimit), Volatile.Read(ref _historyLimit));

    /// <param name="rest">The stage to which any unmeasured time is attributed.</param>
    public void Add(in ServedCall call, ReadOnlySpan<byte> key, in CallStages measured, CallStage rest,
        NodeErrorCode? error, MonotonicTime now)
    {
        var duration = now - call.Begin;
        Span<TimeSpan> stages = stackalloc TimeSpan[(int)CallStage.Other + 1];
        measured.Divide(call.Begin, now, rest, stages);
        if (duration > HistoryLimit) History.Add(call, key, stages, measured.Conflict, error, now);
        if (duration.Ticks <= Volatile.Read(ref _logLimit) || !MayWrite(now, out var withheld)) return;
        if (rest != CallStage.Queue || (error is not null && measured.Apply == TimeSpan.Zero))
            ServerLogMessages.SlowCall(logger, call.Operation, Milliseconds(duration), call.BatchSize, error, withheld);
        else
            ServerLogMessages.SlowWrite(logger, call.Operation, Milliseconds(duration),
                Milliseconds(stages[(int)CallStage.Queue]), Milliseconds(stages[(int)CallStage.Sync]),
                Milliseconds(stages[(int)CallStage.Replication]), Milliseconds(stages[(int)CallStage.Apply]),
                Milliseconds(stages[(int)CallStage.Other]), Milliseconds(stages[(int)CallStage.LockWait]),
                call.BatchSize, withheld);
    }

    private bool MayWrite(MonotonicTime now, out long withheld)
    {
        withheld = 0;
        var next = Volatile.Read(ref _nextLine);
        if (now.Nanoseconds < next
            || Interlocked.CompareExchange(ref _nextLine, (now + Pace).Nanoseconds, next) != next)
        {
            Interlocked.Increment(ref _withheld);
            return false;
        }

        withheld = Interlocked.Exchange(ref _withheld, 0);
        return true;
    }

    private static long Milliseconds(TimeSpan duration) => (long)Math.Round(duration.TotalMilliseconds);
}
