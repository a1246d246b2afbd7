using KvStore.Client;
using KvStore.Client.Locks;

namespace KvStore.Backup.Clusters;

/// <summary>Takes a lock from a process that may have been killed, without waiting for its lease to expire.</summary>
internal static class LockTakeover
{
    private const int AttemptsMax = 3;

    /// <summary>No successor waits for the TTL, so it can outlast a long pause of the holder.</summary>
    private static readonly KvLockOptions Options =
        new() { TimeToLive = TimeSpan.FromHours(1), Wait = TimeSpan.FromSeconds(10) };

    public static async Task<KvLock> RunAsync(IKvClient client, string name, CancellationToken cancellationToken)
    {
        // The client's own keyspace may not exist yet, and may have locks of its own.
        var inDefault = client.WithKeyspace("default");

        for (var attempt = 1; ; attempt++)
        {
            await RevokeClaimsAsync(inDefault, name, cancellationToken).ConfigureAwait(false);
            try
            {
                return await inDefault.Locks.AcquireAsync(name, Options, cancellationToken).ConfigureAwait(false);
            }
            catch (KvTimeoutException) when (attempt < AttemptsMax)
            {
                // The claim of a killed process may have arrived after the revocations.
            }
        }
    }

    private static async Task RevokeClaimsAsync(IKvClient client, string name, CancellationToken cancellationToken)
    {
        var state = await client.Locks.DescribeAsync(name, cancellationToken: cancellationToken).ConfigureAwait(false);

        foreach (var claim in state.Waiting.Append(state.Holder).OfType<KvLockClaim>())
        {
            try
            {
                await client.Leases.RevokeAsync(claim.Lease, cancellationToken).ConfigureAwait(false);
            }
            catch (KvLeaseNotFoundException)
            {
                // The lease has expired or was revoked meanwhile, which has also removed its claim.
            }
        }
    }
}
