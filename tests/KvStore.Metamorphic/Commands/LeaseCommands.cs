using KvStore.Client;
using KvStore.Client.Leases;
using KvStore.Metamorphic.Clients;

namespace KvStore.Metamorphic.Commands;

internal static class LeaseCommands
{
    /// <summary>
    /// Grants a lease and attaches a key to it. The key is usually in a different group from the lease.
    /// </summary>
    public static async Task<string> GrantLeaseAsync(Step step)
    {
        var lease =
            await step.Sdk.Leases.GrantUnattendedAsync(step.LeaseTtl(), new KvLeaseOptions { NearKey = step.Key() });
        step.Client.Leases.Add(lease);
        var (label, key) = (step.Seen.Lease(Keys.Default, lease), step.Key());
        var put = await step.Sdk.PutAsync(key, (KvBytes)step.Value, new KvWriteOptions { Lease = lease });
        return $"{label} {step.Seen.Written(Keys.Default, key, put.Revision)}";
    }

    public static async Task<string> KeepAliveAsync(Step step)
    {
        if (step.Recent(step.Client.Leases) is not { } index) return Step.Skipped;
        await step.Sdk.Leases.KeepAliveAsync(step.Client.Leases[index]);
        return "renewed";
    }

    public static async Task<string> RevokeLeaseAsync(Step step) => step.Recent(step.Client.Leases) is { } index
        ? await RevokeAsync(step, step.Client.Leases[index]) : Step.Skipped;

    /// <summary>
    /// Revokes the lease of the first key that has one. Finding the lease through a key also covers the leases that a
    /// restore has granted.
    /// </summary>
    public static async Task<string> RevokeLeaseOfKeyAsync(Step step)
    {
        var entries = await step.Sdk.ScanAsync(KvRange.All).ToListAsync();
        var lease = entries.Select(entry => entry.Lease).FirstOrDefault(lease => !lease.IsNone);
        return lease.IsNone ? Step.Skipped : $"{await DescribeAsync(step, lease)} {await RevokeAsync(step, lease)}";
    }

    public static async Task<string> DescribeLeaseAsync(Step step) => step.Recent(step.Client.Leases) is { } index
        ? await DescribeAsync(step, step.Client.Leases[index]) : Step.Skipped;

    public static async Task<string> ListLeasesAsync(Step step) =>
        step.Seen.KnownLeases(Keys.Default, await step.Sdk.Leases.ListAsync().ToListAsync());

    private static async Task<string> RevokeAsync(Step step, KvLeaseId lease)
    {
        await step.Sdk.Leases.RevokeAsync(lease);
        // The lease's keys in other groups are deleted only after the revocation has returned, so wait for that.
        await step.Client.Time.SettleAsync();
        return "revoked";
    }

    private static async Task<string> DescribeAsync(Step step, KvLeaseId lease)
    {
        var status = await step.Sdk.Leases.TimeToLiveAsync(lease, KvLeaseContent.TimesAndKeys);
        var keys = status.Keys.Select(key => $"{key.Keyspace} {key.Key}").Order(StringComparer.Ordinal);
        return $"{step.Seen.Expiry(status.Remaining)} {Observations.List(keys)}";
    }
}
