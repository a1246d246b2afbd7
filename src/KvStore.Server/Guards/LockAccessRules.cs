using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Guards;

/// <summary>
/// Checks the lock claims of a lease (the locks that it holds or waits for) against the permissions of the user who
/// granted the lease. A lease cannot claim a lock that this user may not write. If the user loses the permission later,
/// the lease cannot be renewed while the claim exists. The lock is not released immediately, because its holder may
/// assume that it owns the lock until the last confirmed renewal expires. Thread-safe.
/// </summary>
internal sealed class LockAccessRules(KvNode node, Router router, AccessGate gate, LeaseAccess leases)
{
    /// <summary>
    /// Whether lease renewals in this group need a permission check. They do if the cluster has users and the group
    /// stores locks, because a lease that claims a lock belongs to the lock's group.
    /// </summary>
    public bool AppliesTo(GroupId group) => !gate.LastUsers.IsEmpty && node.Map is { } map
        && map.Ranges.Any(range => range.Group == group && range.Keyspace == KeyspaceId.System);

    /// <summary>Returns the node that must check renewals in this group, or null if this node can.</summary>
    public Peer? CheckerOf(GroupId group, RequestContext context) => router.ReplicaOf(group, context);

    /// <summary>
    /// Refuses a lock claim on another user's lease if that user may not write the lock, because the lease could then
    /// no longer be renewed.
    /// </summary>
    /// <exception cref="NodeException">The claim is refused, or the lease's group does not answer.</exception>
    public async Task AdmitClaimAsync(RequestContext context, LeaseId lease, string name)
    {
        if (gate.LastUsers.IsEmpty) return;
        // Only another user's lease needs a check, because the caller's own permission has already been checked. An
        // unknown lease is reported later, when the claim is applied.
        if (await leases.FindGranterAsync(context, lease).ConfigureAwait(false) is not { } granter
            || granter == 0 || granter == leases.UserOf(context))
            return;
        if (await RefusalAsync(context, granter, [name]).ConfigureAwait(false) is { } refusal)
            throw new NodeException(refusal);
    }

    /// <summary>Returns the leases that must not be renewed, each with the reason.</summary>
    /// <exception cref="NodeException">This node cannot read the group's locks.</exception>
    public async Task<Dictionary<ulong, NodeError>> RefusedRenewalsAsync(RequestContext context, GroupId group,
        IReadOnlyList<ulong> renewed, CancellationToken cancellationToken)
    {
        var refused = new Dictionary<ulong, NodeError>();
        foreach (var claims in await node.Locks.ClaimsAsync(group, renewed, cancellationToken).ConfigureAwait(false))
            if (await RefusalAsync(context, claims.Granter, claims.Locks).ConfigureAwait(false) is { } refusal)
                refused[claims.Lease.Value] = refusal;
        return refused;
    }

    /// <summary>
    /// Returns an error if the user who granted the lease may not write all these locks, and otherwise null. If no user
    /// granted the lease, the caller's permissions are checked instead.
    /// </summary>
    private async ValueTask<NodeError?> RefusalAsync(RequestContext context, uint granter, IEnumerable<string> locks)
    {
        var request = new AccessRequest(context.MethodName, Scope.Keys)
        {
            ClaimUser = granter == 0 ? null : granter, Operations = 0,
        };
        foreach (var name in locks) KeyAccessBuilder.Lock(request, KeyPermissions.Write, name);
        var caller = context.Caller;
        // Check without auditing first, and make an audited decision only after a refusal. The audit log would
        // otherwise record every renewal.
        return gate.Check(caller, request) is null
            ? null : await gate.DecideAsync(caller, request, context.CancellationToken).ConfigureAwait(false);
    }
}
