using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Node.Leases;
using KvStore.Node.Reads;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Leases;
using KvStore.Server.Requests;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;
using LeaseId = KvStore.StateMachine.Leases.LeaseId;

namespace KvStore.Server.Guards;

/// <summary>
/// Authorizes calls on leases. A lease belongs to the user who granted it, because lease ids can be guessed and
/// revoking a lease deletes keys and releases locks. As in etcd, a user of an etcd keyspace may also use a lease if
/// that user may write all of its keys. The same rule applies to a keyspace's lease that no user granted. Thread-safe.
/// </summary>
internal sealed class LeaseAccess(LeaseReads leases, GroupExistenceCheck groups, Router router, AccessGate gate)
{
    /// <summary>The maximum number of cached lease owners, about 10 MiB. The cache is cleared at this limit.</summary>
    private const int KnownMax = 200_000;

    private static readonly Routing AtLeader = new(ReplicaRequirement.Leader, ForwardingRule.Again);

    /// <summary>
    /// The id of the granting user by lease id. Only ordinary leases are cached. Their ids are never reused, so an
    /// entry never becomes stale.
    /// </summary>
    private readonly ConcurrentDictionary<ulong, uint> _users = [];
    private int _known;

    public uint UserOf(RequestContext context) =>
        EtcdAuthorizer.UserOf(gate.LastUsers, context.Caller)?.Id ?? gate.UserIdOf(context.Caller);

    /// <summary>
    /// Whether the caller is restricted to certain leases, instead of being allowed to renew and revoke every lease.
    /// </summary>
    public bool IsLimited(RequestContext context, LeaseKeyspace? keyspace) =>
        (keyspace is not null && gate.LastUsers.IsEmpty && gate.IsGuarding) || Lacks(context, Scope.Cluster);

    /// <summary>
    /// Returns the user to whose leases a listing is restricted, or null if the caller sees all leases.
    /// </summary>
    public uint? ListedUser(RequestContext context, LeaseKeyspace? keyspace) =>
        (context.Caller is { Kind: CallerKind.EtcdUser } caller && caller.Keyspace == keyspace?.Name)
        || !Lacks(context, Scope.Cluster) || !Lacks(context, Scope.Backups) ? null : UserOf(context);

    /// <summary>Returns the intervals that the caller may write, in order.</summary>
    public IReadOnlyList<KeyBounds> Writable(RequestContext context, string keyspace) =>
        MayWriteAll(context, keyspace) ? [default] : Authorizer.Writable(gate.LastUsers, context.Caller, keyspace);

    /// <summary>Whether the caller may put a key on every lease of the keyspace.</summary>
    public bool MayWriteAll(RequestContext context, string keyspace) =>
        !gate.IsGuarding || !Lacks(context,
            new AccessRequest("/kvstore.v1.Kv/Put", Scope.Keys)
            {
                Keys = { new KeyAccess("put", KeyPermissions.Write, keyspace, default, ReadOnlyMemory<byte>.Empty) },
            });

    public bool MaySee(RequestContext context, LeaseKey key) =>
        !gate.IsGuarding || !Lacks(context,
            new AccessRequest("/kvstore.v1.Kv/Get", Scope.Keys)
            {
                Keys = { new KeyAccess("get", KeyPermissions.Read, key.Keyspace, key.Key.Memory) },
            });

    public void Remember(ulong lease, uint user)
    {
        if (gate.LastUsers.IsEmpty) return;
        if (Interlocked.Increment(ref _known) % KnownMax == 0) _users.Clear();
        _users[lease] = user;
    }

    /// <summary>Returns the reason why the caller may not use the lease, or null if the use is allowed.</summary>
    public async Task<NodeError?> RefusalAsync(RequestContext context, ulong lease, LeaseUse use,
        LeaseKeyspace? keyspace = null)
    {
        var (caller, method, cancellationToken) = (context.Caller, context.MethodName, context.CancellationToken);
        try
        {
            // Require a permission in the lease's keyspace. A lease that was migrated from etcd has no owner, so users
            // of other keyspaces could otherwise use it.
            if (keyspace is not null && new AccessRequest(method, Scope.Keys) { Keyspace = keyspace.Name } is var inside
                && gate.Check(caller, inside) is not null
                && await gate.DecideAsync(caller, inside, cancellationToken).ConfigureAwait(false) is { } outsider)
                return outsider;
            if (use == LeaseUse.Attach)
                return await AttachRefusalAsync(context, lease, keyspace!).ConfigureAwait(false);
            if (!Lacks(context, Scope.Cluster)) return null;
            if (await FindGranterAsync(context, new LeaseId(lease), keyspace).ConfigureAwait(false) is not { } user)
                return LeaseService.NotFound(lease).Error;
            // A lease that was granted before the cluster had users can still be renewed by its holder.
            if (user == 0 && use == LeaseUse.Renew) return null;
            var access =
                new AccessRequest(method, Scope.Keys) { LeaseUser = user, Keyspace = keyspace?.Name, Operations = 0 };
            if (keyspace is not null && (caller.Kind == CallerKind.EtcdUser || user == 0) && Lacks(context, access)
                && await MayWriteKeysAsync(context, lease, keyspace).ConfigureAwait(false))
                return null;
            return await gate.DecideAsync(caller, access, cancellationToken).ConfigureAwait(false);
        }
        catch (NodeException e)
        {
            return e.Error;
        }
    }

    /// <summary>Returns the id of the user who granted the lease, 0 if none did, or null if it is unknown.</summary>
    /// <exception cref="NodeException">The lease's group does not answer.</exception>
    public Task<uint?> FindGranterAsync(RequestContext context, LeaseId lease, LeaseKeyspace? keyspace = null) =>
        AskGroupAsync(FindUserAsync(context, lease, keyspace));

    /// <summary>
    /// Checks whether the caller may attach a key to a lease, and returns an error unless the caller may write all keys
    /// that the lease already has. An etcd user needs write permission on every key of a lease to use it, so an
    /// outsider could otherwise lock the lease's users out by attaching a key that they may not write. Returns null for
    /// a missing lease, because the write itself reports that error.
    /// </summary>
    private async Task<NodeError?> AttachRefusalAsync(RequestContext context, ulong lease, LeaseKeyspace keyspace)
    {
        var caller = context.Caller;
        var put =
            new AccessRequest(context.MethodName, Scope.Keys) { Keyspace = keyspace.Name, IsRelayedUnchecked = true };
        // Check the rate limit without charging it, so that a throttled user cannot cause the reads below. The put is
        // charged later, even if it was relayed.
        if (gate.RateLimiter?.Check(caller with { IsForwarded = false }) is { } throttled)
            return gate.Conclude(caller, put, throttled);
        if (await MayWriteKeysAsync(context, lease, keyspace).ConfigureAwait(false)
            || await FindGranterAsync(context, new LeaseId(lease), keyspace).ConfigureAwait(false) is null)
            return null;
        return gate.Conclude(caller, put,
            new NodeError(NodeErrorCode.PermissionDenied,
                $"user {caller.Name} may not write all keys of the lease; use a lease of its own"));
    }

    /// <summary>
    /// Returns whether the caller may write all keys of the lease. The group's leader evaluates this, because the
    /// caller may not be allowed to see the keys.
    /// </summary>
    private async Task<bool> MayWriteKeysAsync(RequestContext context, ulong lease, LeaseKeyspace keyspace)
    {
        var request = new LeaseTimeToLiveRequest
        {
            Lease = lease, Group = keyspace.Group.Value, Keyspace = keyspace.Name, CheckWrite = true,
        };
        var response = router.ServeAsync(context, request, AtLeader, () => keyspace.Group, static group => group,
            async group => new LeaseTimeToLiveResponse
            {
                KeysWritable = await leases.FindAsync(group, new(lease), 0, context.CancellationToken,
                    Writable(context, keyspace.Name)).ConfigureAwait(false) is { IsCovered: true },
            });
        return (await AskGroupAsync(response).ConfigureAwait(false)).KeysWritable;
    }

    /// <summary>
    /// Awaits a call to the Raft group that owns the lease, and rethrows its error. NotLeader is converted to
    /// Unavailable. The client's request may be for a different group, and the client would wrongly conclude that the
    /// leader of that group has changed.
    /// </summary>
    internal static async Task<T> AskGroupAsync<T>(Task<T> answer)
    {
        try
        {
            return await answer.ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.StatusOf(e) is { } status)
        {
            throw new NodeException(Errors.Of(e) is { Code: not NodeErrorCode.NotLeader } native
                ? native
                : new NodeError(NodeErrorCode.Unavailable, $"the lease's group does not answer: {status.Detail}"));
        }
    }

    private bool Lacks(RequestContext context, Scope scope) =>
        gate.IsGuarding && Lacks(context, new AccessRequest(context.MethodName, scope));

    /// <summary>
    /// Whether the caller lacks a required permission. The call itself must already have been authorized.
    /// </summary>
    private bool Lacks(RequestContext context, AccessRequest access) =>
        Authorizer.PermissionRefusal(gate.LastUsers, context.Caller, access) is not null;

    /// <summary>Returns the id of the user who granted the lease, or null if the lease does not exist.</summary>
    private async Task<uint?> FindUserAsync(RequestContext context, LeaseId lease, LeaseKeyspace? keyspace)
    {
        if (keyspace is null && _users.TryGetValue(lease.Value, out var known)) return known;
        var owner = keyspace?.Group ?? lease.Owner;
        if (!await groups.ExistsAsync(owner, context.CancellationToken).ConfigureAwait(false)) return null;
        var request = new LeaseTimeToLiveRequest
        {
            Lease = lease.Value, Group = owner.Value, Keyspace = keyspace?.Name ?? "",
        };
        var answer = await router.ServeAsync(context, request, AtLeader, () => owner, static group => group,
            async group =>
                await leases.FindAsync(group, lease, 0, context.CancellationToken).ConfigureAwait(false)
                    is { } view && view.Keyspace == (keyspace?.Id ?? default)
                    ? new LeaseTimeToLiveResponse
                    {
                        TtlMs = (ulong)view.TimeToLive.TotalMilliseconds, Granter = view.Granter,
                    }
                    : new LeaseTimeToLiveResponse()).ConfigureAwait(false);
        uint? found = answer.TtlMs == 0 ? null : answer.Granter;
        if (keyspace is null && found is { } user) Remember(lease.Value, user);
        return found;
    }
}

internal enum LeaseUse { Renew, Revoke, Attach }
