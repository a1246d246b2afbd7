using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Competing consumers of one group must apply the effect of each appended event once.</summary>
internal sealed class EventStreams(StackWorld world) : Workload(world)
{
    private const string Name = "events";

    private readonly Receipts _receipts = new(world, "event");

    public override async Task StepAsync(Caller caller)
    {
        var (stream, receipt) = (new KvEventStream(caller.Client, Name), _receipts.NewKey());
        _receipts.Record(receipt,
            (await caller.TryAsync($"append {receipt}", () => stream.AppendAsync([receipt]))).Error);
        if (World.Random.Chance(50)) await caller.TryAsync("consume", () => ConsumeAsync(stream));
    }

    public override async Task FinishAsync(KvClient client)
    {
        while (await ConsumeAsync(new KvEventStream(client, Name)) > 0) await World.PassAsync(0.01);
        await _receipts.CheckAsync(client);
    }

    private static Task<int> ConsumeAsync(KvEventStream stream) => stream.ConsumeBatchAsync("group",
        async (transaction, appended) => await transaction.IncrementAsync(appended.Data), batchSize: 3);
}
