using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// Tests transactions that contend for the same keys. Each writer runs several concurrent transactions on its
/// connection, so that they queue for the keys and can be combined into one commit. Every transaction increments two
/// keys in different groups, with or without reading them first. The history treats the pair as one counter, which
/// <see cref="HotKeyHistory"/> checks.
/// </summary>
internal sealed class HotKeyWorkload : IWorkload
{
    private const int CallsAtOnce = 4;
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(20);
    private readonly RotatingKeys _pairs = new("hot", 2, TimeSpan.FromSeconds(15));

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var key = _pairs.Pick(actor.Random);
        if (actor.Role == RecordingClientRole.Reader) await ReadAsync(actor, key);
        else
            await Task.WhenAll(actor.Concurrent(CallsAtOnce).Select(caller => IncrementAsync(caller, key)));
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_pairs.Used, key => ReadAsync(actor, key));

    private static string TwinOf(string key) => $"{RotatingKeys.Prefixes[^1]}/{key}";

    private static Task<bool> IncrementAsync(RecordingClient actor, string key)
    {
        var kind = actor.Random.Next(8);
        // Disable ShareCommit for one transaction in five, so that the queue for a key mixes transactions that commit
        // alone with transactions that commit together.
        var options = new KvRunOptions { ShareCommit = actor.Random.Next(5) > 0 };
        return actor.WriteAsync(key, kind < 3 ? HotKeyHistory.Add : HotKeyHistory.Increment, null,
            client => client.RunAsync<JsonNode?>(async tx =>
            {
                if (kind >= 3)
                    return new JsonArray(await IncrementAsync(tx, key, kind),
                        await IncrementAsync(tx, TwinOf(key), kind));
                await tx.AddAsync(key);
                await tx.AddAsync(TwinOf(key));
                return null;
            }, options));
    }

    /// <summary>
    /// Increments a key, either directly or with a get and a put. The get reads the whole entry, which prevents the
    /// transaction from being combined into one commit with an earlier write of the key.
    /// </summary>
    private static async Task<long> IncrementAsync(IKvTransactionContext tx, string key, int kind)
    {
        if (kind > 3) return await tx.IncrementAsync(key);
        var sum = NumberIn(await tx.GetAsync(key)) + 1;
        tx.Put(key, sum.ToString(CultureInfo.InvariantCulture));
        return sum;
    }

    private static Task<bool> ReadAsync(RecordingClient actor, string key) =>
        actor.ReadAsync(key, HotKeyHistory.Get, async client =>
        {
            var result = await client.Transaction().AcrossRanges()
                .Then(KvOperation.Get(key), KvOperation.Get(TwinOf(key))).CommitAsync();
            return new JsonArray(NumberIn(result.Get(0).Entry), NumberIn(result.Get(1).Entry));
        });

    private static long NumberIn(KvEntry? entry) =>
        entry is { } found ? long.Parse(found.ValueText, CultureInfo.InvariantCulture) : 0;
}
