using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Server.Telemetry;

/// <summary>
/// Keeps a selection of the recent slow calls. When one call is slow, thousands often are, so only a few are kept per
/// second. Calls are grouped by their longest stage, so that a frequent cause cannot displace a rare one. Thread-safe.
/// </summary>
internal sealed class SlowCallHistory
{
    public const int CallsPerStage = 64, CallsPerSecond = 4;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Stage[] _stages = [.. Enum.GetValues<CallStage>().Select(_ => new Stage())];
    private long _count;

    /// <param name="stages">Indexed by <see cref="CallStage"/>.</param>
    public void Add(in ServedCall call, ReadOnlySpan<byte> key, ReadOnlySpan<TimeSpan> stages, LockConflict? conflict,
        NodeErrorCode? error, MonotonicTime now)
    {
        var longest = 0;
        for (var i = 1; i < stages.Length; i++)
            if (stages[i] > stages[longest]) longest = i;
        lock (_lock)
        {
            _count += call.BatchSize;
            var stage = _stages[longest];
            if (!stage.Admits(now - call.Begin, now)) return;
            if (stage.Calls.Count == CallsPerStage) stage.Calls.Dequeue();
            stage.Calls.Enqueue(new SlowCallEntry(call, now, TruncatedKey.Of(call.Keyspace, key), stages.ToArray(),
                conflict is null
                    ? null : (conflict with { Key = default }, TruncatedKey.Of(conflict.Keyspace, conflict.Key.Span)),
                error));
        }
    }

    /// <summary>Returns the retained calls and the total number of slow calls.</summary>
    public (List<SlowCallEntry> Calls, long Count) Read()
    {
        lock (_lock) return ([.. _stages.SelectMany(stage => stage.Calls)], _count);
    }

    private sealed class Stage
    {
        private MonotonicTime _secondEnds = new(long.MinValue);
        private int _admitted;
        private TimeSpan _longest;

        public Queue<SlowCallEntry> Calls { get; } = new();

        /// <summary>
        /// Decides whether to keep a slow call. The first few calls of each second are kept. A later call in that
        /// second is kept only if it took twice as long as the slowest of those.
        /// </summary>
        public bool Admits(TimeSpan duration, MonotonicTime now)
        {
            if (now >= _secondEnds) (_secondEnds, _admitted, _longest) = (now + Second, 0, TimeSpan.Zero);
            if (_admitted >= CallsPerSecond && duration < 2 * _longest) return false;
            _admitted++;
            if (duration > _longest) _longest = duration;
            return true;
        }
    }
}
