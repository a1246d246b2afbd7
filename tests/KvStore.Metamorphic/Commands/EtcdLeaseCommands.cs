using Grpc.Core;
using KvStore.Client;
using KvStore.Etcd.V3;
using KvStore.Etcd.V3.Locking;
using KvStore.Metamorphic.Clients;
using Lock = KvStore.Etcd.V3.Locking.Lock;

namespace KvStore.Metamorphic.Commands;

/// <summary>The lease and lock calls of the etcd API.</summary>
internal static class EtcdLeaseCommands
{
    public static Task<string> EtcdGrantAsync(Step step) => GrantAsync(step, step.OneOf(0, 1 + step.Number));

    public static async Task<string> EtcdKeepAliveAsync(Step step)
    {
        if (RecentLease(step) is not { } id) return Step.Skipped;
        using var call = Client(step).LeaseKeepAlive();
        await call.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
        return await call.ResponseStream.MoveNext() ? $"{call.ResponseStream.Current.TTL} s" : "no response";
    }

    public static async Task<string> EtcdRevokeAsync(Step step)
    {
        if (RecentLease(step) is not { } id) return Step.Skipped;
        await Client(step).LeaseRevokeAsync(new LeaseRevokeRequest { ID = id });
        return "revoked";
    }

    public static async Task<string> EtcdDescribeLeasesAsync(Step step)
    {
        if (RecentLease(step) is not { } id) return Step.Skipped;
        var all = await Client(step).LeaseLeasesAsync(new LeaseLeasesRequest());
        var lease = await Client(step).LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = true });
        var expiry = lease.TTL < 0 ? "expired" : step.Seen.Expiry(TimeSpan.FromSeconds(lease.TTL));
        var keys = lease.Keys.Select(key => key.ToStringUtf8()).Order(StringComparer.Ordinal);
        return step.Seen.KnownLeases(Keys.Etcd, all.Leases.Select(each => new KvLeaseId((ulong)each.ID)))
            + $" {lease.GrantedTTL} s {expiry} {Observations.List(keys)}";
    }

    /// <summary>
    /// Releases the lock if it is held, and otherwise acquires it. The step chooses the lease id itself, because the
    /// lock's key contains that id and must be equal in both runs.
    /// </summary>
    public static async Task<string> EtcdLockOrUnlockAsync(Step step)
    {
        var locks = new Lock.LockClient(step.Client.Etcd);
        var claims = await EtcdCommands.Client(step)
            .RangeAsync(new RangeRequest { Key = EtcdCommands.Bytes("x/"), RangeEnd = EtcdCommands.EndOf("x/") });
        if (claims.Kvs is [var holder, ..])
        {
            await locks.UnlockAsync(new UnlockRequest { Key = holder.Key });
            return $"unlocked {holder.Key.ToStringUtf8()}";
        }
        await GrantAsync(step, 1 + step.Number);
        var held = await locks.LockAsync(new LockRequest { Name = EtcdCommands.Bytes("x"), Lease = 1 + step.Number });
        return $"locked {held.Key.ToStringUtf8()}";
    }

    private static async Task<string> GrantAsync(Step step, long id)
    {
        var granted = await Client(step)
            .LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = (long)step.LeaseTtl().TotalSeconds });
        var lease = new KvLeaseId((ulong)granted.ID);
        step.Client.EtcdLeases.Add(lease);
        return $"{step.Seen.Lease(Keys.Etcd, lease)} {granted.TTL} s";
    }

    private static long? RecentLease(Step step) =>
        step.Recent(step.Client.EtcdLeases) is { } index ? (long)step.Client.EtcdLeases[index].Value : null;

    private static Lease.LeaseClient Client(Step step) => new(step.Client.Etcd);
}
