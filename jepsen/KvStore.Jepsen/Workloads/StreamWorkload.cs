using System.Globalization;
using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Clients append an event to a stream and, in the same transaction, write a row in a second Raft group. Competing
/// consumers of one consumer group handle each event by incrementing a counter in a third Raft group.
/// <see cref="ExactlyOnceHistory"/> checks that every event was handled exactly once.
/// </summary>
internal sealed class StreamWorkload : IWorkload
{
    private const string Rows = "a/outbox/", Effects = "u/handled/", Group = "counter";
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(60);
    private int _events;

    public bool NeedsHistory => true;

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        if (actor.Role == RecordingClientRole.Reader)
        {
            await actor.WriteAsync(Group, "consume", null,
                async client => await ConsumeAsync(client));
        }
        else
        {
            var id = Interlocked.Increment(ref _events).ToString(CultureInfo.InvariantCulture);
            await actor.WriteAsync(id, ExactlyOnceHistory.Submit, null, async client =>
                await client.RunAsync(transaction =>
            {
                transaction.Put(Rows + id, "");
                return StreamOf(client).AppendAsync(transaction, [id]);
            }));
        }
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.RepeatAsync(() => actor.ReadAsync(Group, ExactlyOnceHistory.Count, async client =>
        {
            // Take a snapshot of the rows before consuming the remaining events, and require only those rows to be
            // handled. An append with an unknown outcome could still commit after the consumer has finished.
            var before = await client.SnapshotAsync(Rows);
            int handled;
            do handled = await ConsumeAsync(client);
            while (handled > 0);
            var counts = await ExactlyOnceHistory.ReadCountsAsync(client, Effects);
            await foreach (var row in before.ScanAsync(Rows))
                counts.TryAdd(row.KeyText[Rows.Length..], 0);
            return counts;
        }));

    private static KvEventStream StreamOf(KvClient client) => new(client, "events");

    private static Task<int> ConsumeAsync(KvClient client) => StreamOf(client).ConsumeBatchAsync(Group,
        async (transaction, item) =>
        {
            // If the event's row is missing, the event is counted under a name that was never submitted, which fails
            // the check.
            var hasRow = await transaction.GetAsync(Rows + item.Data) is not null;
            await transaction.IncrementAsync(Effects + item.Data + (hasRow ? "" : " without its row"));
        }, batchSize: 20);
}
