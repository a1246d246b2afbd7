using KvStore.Client.Internal.Locks;
using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// Delays the retry of a job whose keyspace is at its quota. The key of a delayed job is longer than that of a ready
/// one, so the quota refuses it. Locks have no quota, and workers of every release skip a locked job. The job's lock
/// therefore passes to a lease that nobody renews, and whose TTL is the delay.
/// </summary>
internal static class RetryDelayLock
{
    /// <summary>Queues that lease for the job's lock. The caller then releases the lock.</summary>
    public static async Task QueueAsync(KvClient client, KvFence held, TimeSpan delay,
        CancellationToken cancellationToken)
    {
        if (delay == TimeSpan.Zero) return;
        var locks = new LockCalls(client);
        var state = await locks.DescribeAsync(held.Lock, waitingMax: 1, cancellationToken).ConfigureAwait(false);
        // Workers never wait for a job's lock. A successor therefore shows that this is the repetition of a request.
        if (state.WaitingCount > 0 || state.FencingToken != held.Token) return;
        var timeToLive =
            TimeSpan.FromTicks(Math.Clamp(delay.Ticks, KvLeases.TimeToLiveMin.Ticks, KvLeases.TimeToLiveMax.Ticks));
        var lease = await client.Leases.GrantUnattendedAsync(timeToLive, LockCalls.Near(held.Lock), cancellationToken)
            .ConfigureAwait(false);
        try
        {
            await locks.JoinQueueAsync(held.Lock, lease, value: default, cancellationToken).ConfigureAwait(false);
        }
        catch (KvLeaseNotFoundException)
        {
            // The lease has expired, so the delay has already passed.
        }
    }
}
