using System.Diagnostics.Metrics;
using System.Text.Unicode;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Protocol.Queues;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Metrics;

/// <summary>
/// The metrics of work queues. A background loop measures the jobs in the ranges that this node leads, because a scrape
/// must not wait for the disk, and because the age of a job is known only from earlier observations.
/// </summary>
internal sealed partial class QueueMetrics(KvNode node, ITimeSource time, ILogger log) : IDisposable
{
    /// <summary>The limit of queues per node, which bounds the number of series.</summary>
    private const int QueuesMax = 100;

    /// <summary>The names that are examined per keyspace, because other keys can also start with "queue/".</summary>
    private const int NamesMax = 1000;

    /// <summary>The pause is at least this multiple of a round's duration, if two rounds in a row are slow.</summary>
    private const int RestFactor = 50;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5), IntervalMax = TimeSpan.FromMinutes(1);

    private readonly CancellationTokenSource _stop = new();
    private Task _measuring = Task.CompletedTask;
    private volatile Dictionary<(string Keyspace, string Name), Reading> _queues = [];

    public void Describe(Meter meter)
    {
        meter.CreateObservableGauge("kvstore_queue_jobs", () => _queues.SelectMany(queue => (Measurement<long>[])
            [
                Jobs(queue.Key, "ready", queue.Value.Counts.Ready - queue.Value.Counts.Running),
                Jobs(queue.Key, "running", queue.Value.Counts.Running),
                Jobs(queue.Key, "delayed", queue.Value.Counts.Delayed),
                Jobs(queue.Key, "dead", queue.Value.Counts.DeadLetters),
            ]),
            description: "Jobs in the ranges that this node leads, by keyspace, queue and state: ready (without the "
                + $"running ones), running, delayed or dead. A node reports its first {QueuesMax} queues, and none "
                + "under a key prefix. The job of a crashed worker counts as running if the node has no replica of the "
                + "locks. The jobs are counted every 5 to 60 s. Investigate if the dead jobs increase.");
        meter.CreateObservableGauge(QueueAges.Metric, () => _queues.Select(queue => new Measurement<double>(
                queue.Value.Age.TotalSeconds, new("keyspace", queue.Key.Keyspace), new("queue", LabelOf(queue.Key)))),
            description: "Time for which the oldest job has been ready or running, by keyspace and queue. It is a "
                + "lower bound, which can start again at 0 when the leader changes. Investigate if it keeps growing.");

        static Measurement<long> Jobs((string Keyspace, string Name) queue, string state, long count) =>
            new(count, new("keyspace", queue.Keyspace), new("queue", LabelOf(queue)), new("state", state));

        static KeyLabel LabelOf((string Keyspace, string Name) queue) =>
            new(queue.Name, queue.Keyspace, ByteString.CopyFromUtf8($"{QueueKeys.Root}{queue.Name}/"));
    }

    public void Start() => _measuring = RunAsync(_stop.Token);

    /// <summary>Waits for the current round, because the node closes its stores next.</summary>
    public void Dispose()
    {
        _stop.Cancel();
        _measuring.GetAwaiter().GetResult();
        _stop.Dispose();
    }

    private async Task RunAsync(CancellationToken stopping)
    {
        for (var (pause, previous) = (Interval, TimeSpan.Zero); ;)
        {
            await Ambient.Delay(pause, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stopping.IsCancellationRequested) return;
            var began = time.Now;
            try
            {
                _queues = await MeasureAllAsync(stopping).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // A range has usually moved, or the node is stopping. The last readings stay until the next round.
                var isExpected = e is NodeException or OperationCanceledException;
                NotMeasured(log, isExpected ? LogLevel.Debug : LogLevel.Warning, e);
            }
            var duration = time.Now - began;
            var rest = RestFactor * Math.Min(duration.Ticks, previous.Ticks);
            (pause, previous) = (TimeSpan.FromTicks(Math.Clamp(rest, Interval.Ticks, IntervalMax.Ticks)), duration);
        }
    }

    private async Task<Dictionary<(string, string), Reading>> MeasureAllAsync(CancellationToken stopping)
    {
        Dictionary<(string, string), Reading> queues = [];
        if (node.Map is not { } map) return queues;
        var led = map.Ranges.Where(range => !range.Keyspace.IsIndex && node.Leads(range.Group));
        foreach (var ranges in led.GroupBy(range => range.Keyspace).OrderBy(ranges => ranges.Key.Value))
        {
            if (map.Find(ranges.Key) is not { Drop: null } keyspace) continue;
            var scope = keyspace.Origin?.OwnLocks == true ? HeldLocks.KeyspaceScope : null;
            var store = new LedQueueStore(node.Reads, node.Locks, [.. ranges.OrderBy(range => range.Start, KeyOrder)],
                HeldLocks.SuffixesOf(keyspace.Name, scope));
            var rest = QueueInterval.Under(QueueKeys.Root);
            for (var names = 0; names < NamesMax && queues.Count < QueuesMax
                && await store.ListKeysAsync(rest, 1, stopping).ConfigureAwait(false) is [var first]; names++)
            {
                stopping.ThrowIfCancellationRequested();
                rest = rest.After(first.Key);
                if (!Utf8.IsValid(first.Key.Span) || first.KeyText.Split('/') is not [_, var name, _, ..]) continue;
                rest = rest with { Start = QueueInterval.Under($"{QueueKeys.Root}{name}/").End };
                var earlier = _queues.GetValueOrDefault((keyspace.Name, name))?.Arrivals ?? new();
                if (await MeasureAsync(store, new(name), earlier, stopping).ConfigureAwait(false) is { } queue)
                    queues[(keyspace.Name, name)] = queue;
            }
        }
        return queues;
    }

    private async Task<Reading?> MeasureAsync(LedQueueStore store, QueueKeys keys, ArrivalTimes arrivals,
        CancellationToken stopping)
    {
        var now = Ambient.Time.GetUtcNow();
        if (await new QueueCounter(store, keys).CountWithRunningAsync(now, stopping).ConfigureAwait(false)
            is not { } counts)
            return null;
        var (ready, age) = (QueueInterval.Under(keys.Ready), TimeSpan.Zero);
        if (await store.ListKeysAsync(ready, 1, stopping).ConfigureAwait(false) is [var oldest]
            && await store.FindLastKeyAsync(ready, stopping).ConfigureAwait(false) is { } newest)
            age = arrivals.Observe(oldest.KeyText, newest.KeyText, time.Now);
        else
            arrivals = new();
        // A job that a worker has put back is due at the start of the Unix epoch, which says nothing about its age.
        var due =
            QueueInterval.Between(keys.FirstDelayed(DateTimeOffset.UnixEpoch.AddSeconds(1)), keys.FirstDelayed(now));
        if (await store.ListKeysAsync(due, 1, stopping).ConfigureAwait(false) is [var first]
            && keys.ParseJob(first.KeyText) is { } job && now - job.Due > age)
            age = now - job.Due;
        return new Reading(counts, age, arrivals);
    }

    private static Comparer<ReadOnlyMemory<byte>> KeyOrder { get; } =
        Comparer<ReadOnlyMemory<byte>>.Create((left, right) => left.Span.SequenceCompareTo(right.Span));

    [LoggerMessage(EventId = 360, Message = "The work queues could not be measured, and will be measured again.")]
    private static partial void NotMeasured(ILogger logger, LogLevel level, Exception exception);

    private sealed record Reading(QueueCounts Counts, TimeSpan Age, ArrivalTimes Arrivals);
}
