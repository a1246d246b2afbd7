using KvStore.Client;

namespace Samples;

/// <summary>Sends the queued confirmations in order, from one instance of the shop at a time.</summary>
public sealed class OutboxRelay(IKvClient client, SendConfirmation send) : IKvSingletonWorker
{
    public async Task RunAsync(KvFence fence, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            await foreach (var entry in client.ScanAsync<Order>(Shop.Outbox, cancellationToken))
            {
                await send(entry.Value);
                await client.DeleteAsync(entry.Key, new KvWriteOptions { Fence = fence }, cancellationToken);
            }
        }
    }
}
