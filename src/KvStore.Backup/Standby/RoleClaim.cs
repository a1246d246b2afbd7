using KvStore.Client;
using KvStore.Client.Standby;

namespace KvStore.Backup.Standby;

/// <summary>
/// A process's exclusive right to change a cluster's role and to write to a standby. It lasts until another process
/// claims the role with a greater fence, after which every change fails. Not thread-safe.
/// </summary>
internal sealed class RoleClaim
{
    /// <summary>The low bits of a fence are random, so that two processes never choose the same one.</summary>
    private const int RandomBits = 16;

    private readonly TimeProvider _time;

    private RoleClaim(Site site, KvClusterRole role, TimeProvider time) =>
        (Site, Role, Batch, _time) = (site, role, role.ConsistentBatch, time);

    public Site Site { get; }

    public KvClusterRole Role { get; private set; }

    public StandbyPosition? Position => StandbyPosition.Of(Role);

    /// <summary>
    /// The number that writes carry. It must be raised before a key is written again, so that a delayed call cannot
    /// overwrite the newer value.
    /// </summary>
    public ulong Batch { get; set; }

    /// <summary>Claims the role. Returns null if it has changed since it was read as <paramref name="read"/>.</summary>
    public static async Task<RoleClaim?> TryTakeAsync(Site site, KvClusterRole read, KvClusterRole wanted,
        TimeProvider time, CancellationToken cancellationToken) =>
        await TrySetAsync(site.Calls, read, wanted, time, cancellationToken).ConfigureAwait(false) is { } role
            ? new RoleClaim(site, role, time) : null;

    /// <summary>Sets a role under a new fence, and returns it. Returns null if the role has changed.</summary>
    public static async Task<KvClusterRole?> TrySetAsync(IKvStandby calls, KvClusterRole read, KvClusterRole wanted,
        TimeProvider time, CancellationToken cancellationToken)
    {
        wanted = wanted with { Fence = FenceAfter(read, time), Step = 0 };
        try
        {
            await calls.SetRoleAsync(read, wanted, cancellationToken).ConfigureAwait(false);
            return wanted;
        }
        catch (KvPreconditionFailedException)
        {
            var current = await calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            if ((current.Fence, current.Step) == (read.Fence, read.Step)) throw;
            return null;
        }
    }

    /// <summary>Claims the role, and reads it again as often as another process changes it in between.</summary>
    /// <param name="site">The cluster.</param>
    /// <param name="change">Returns the wanted role, or throws if the current one is not suitable.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellationToken">Cancels the operation.</param>
    public static async Task<RoleClaim> TakeAsync(Site site, Func<KvClusterRole, KvClusterRole> change,
        TimeProvider time, CancellationToken cancellationToken)
    {
        while (true)
        {
            var role = await site.Calls.GetRoleAsync(cancellationToken).ConfigureAwait(false);
            var claim = await TryTakeAsync(site, role, change(role), time, cancellationToken).ConfigureAwait(false);
            if (claim is not null) return claim;
        }
    }

    /// <summary>Changes the role under a new fence.</summary>
    /// <exception cref="KvBackupException">Another process has claimed the role.</exception>
    public async Task ReplaceAsync(KvClusterRole wanted, TimeProvider time, CancellationToken cancellationToken) =>
        Role = (await TryTakeAsync(Site, Role, wanted, time, cancellationToken).ConfigureAwait(false))?.Role
            ?? throw new KvBackupException(KvBackupError.Failed, "another process has changed the cluster's role");

    /// <summary>Takes over a role that was read. Returns false if the claim has been lost.</summary>
    public bool TryRefresh(KvClusterRole current)
    {
        if (current.Fence != Role.Fence) return false;
        Role = current;
        return true;
    }

    /// <exception cref="KvPreconditionFailedException">The claim has been lost.</exception>
    public Task<StandbyPosition> SaveAsync(StandbyPosition position, CancellationToken cancellationToken) =>
        SaveAsync(position, Role.SourceClusterId, cancellationToken);

    /// <exception cref="KvPreconditionFailedException">The claim has been lost.</exception>
    public async Task<StandbyPosition> SaveAsync(StandbyPosition position, string sourceClusterId,
        CancellationToken cancellationToken)
    {
        var next = position.StoreIn(Role with
        {
            Step = Role.Step + 1, SourceClusterId = sourceClusterId,
            ConsistentBatch = position.IsConsistent ? ++Batch : 0,
        });
        // Only a new fence reaches the groups, which refuse the reads. Within one load, keyspaces are only given up.
        if (position.Readable?.Count != Position?.Readable?.Count)
            next = next with { Fence = FenceAfter(Role, _time), Step = 0 };
        await Site.Calls.SetRoleAsync(Role, next, cancellationToken).ConfigureAwait(false);
        Role = next;
        return position;
    }

    /// <summary>Stores the position, drops its obsolete keyspaces, and records that they are gone.</summary>
    public async Task<StandbyPosition> DropObsoleteAsync(StandbyPosition position, CancellationToken cancellationToken)
    {
        if (position.Obsolete is not [_, ..] names) return position;
        await SaveAsync(position, cancellationToken).ConfigureAwait(false);
        var map = await Site.Cluster.CurrentMapAsync(cancellationToken).ConfigureAwait(false);
        foreach (var keyspace in map.Keyspaces.Where(keyspace => names.Contains(keyspace.Name)))
            await Site.Changes.DropAsync(Role.Fence, keyspace, cancellationToken).ConfigureAwait(false);
        return await SaveAsync(position with { Obsolete = null }, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The clock keeps fences rising even if a recovery from quorum loss has lost the newest role.</summary>
    private static ulong FenceAfter(KvClusterRole role, TimeProvider time) =>
        Math.Max(role.Fence, (ulong)time.GetUtcNow().ToUnixTimeMilliseconds() << RandomBits)
        + 1 + (Ambient.NewId() % ((1UL << RandomBits) - 1));
}
