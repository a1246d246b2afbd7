using KvStore.Node;
using KvStore.Node.Users;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.RateLimits;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>
/// Applies the <see cref="Authorizer"/> to this node's current state, and audits and rate-limits its decisions.
/// Thread-safe.
/// </summary>
internal sealed class AccessGate(UserTableCache users, KvStoreServerOptions options, Func<ClusterMap?> map,
    UserRateLimiter rateLimiter, AuditLog? audit, TimeProvider wallClock)
{
    /// <summary>Whether access control or auditing is enabled. If neither is, calls can bypass this class.</summary>
    public bool IsOn => IsGuarding || audit is { IsExplicitlyEnabled: true };

    /// <summary>The last user table that this node has seen, which may be arbitrarily stale.</summary>
    public UserTable LastUsers => users.Last;

    /// <summary>This node's cluster map, or null if it has none yet.</summary>
    public ClusterMap? Map => map();

    /// <summary>The security mode according to <see cref="LastUsers"/>.</summary>
    public SecurityMode Mode => new SecurityState(options, users.Last).Mode;

    /// <summary>
    /// Whether this node checks permissions. The first condition is a shortcut that avoids reading the user table.
    /// </summary>
    public bool IsGuarding => SecurityState.IsNeverOpen(options) || Mode != SecurityMode.Open;

    /// <summary>
    /// Returns the reason for denying the request, or null if it is allowed. The user table is refreshed before a
    /// denial, so that a new permission takes effect immediately.
    /// </summary>
    public async ValueTask<NodeError?> DecideAsync(Caller caller, AccessRequest access,
        CancellationToken cancellationToken)
    {
        // The first user of the cluster cannot be removed again, so a root whose role was just revoked must not add it.
        if (access.Scope == Scope.Users && Mode == SecurityMode.EtcdRoot)
            await RefreshAsync(cancellationToken).ConfigureAwait(false);

        var refusal = Check(caller, access);
        if (refusal is not null)
        {
            await RefreshAsync(cancellationToken).ConfigureAwait(false);
            refusal = Check(caller, access);
        }
        return Conclude(caller, access, refusal);
    }

    /// <summary>
    /// Refuses a caller who is not authenticated as a user, before the request is read or relayed. The request itself
    /// is authorized later, so an accepted caller is neither audited nor charged to a rate limit here.
    /// </summary>
    /// <exception cref="NodeException">The caller is refused.</exception>
    public async ValueTask RequireUserAsync(Caller caller, string method, MetaGroupLossPolicy policy,
        CancellationToken cancellationToken)
    {
        var access = new AccessRequest(method, Scope.User) { OnMetaGroupLoss = policy };
        if (Check(caller, access) is null) return;
        await RefreshAsync(cancellationToken).ConfigureAwait(false);
        if (Check(caller, access) is { } refusal) throw new NodeException(Conclude(caller, access, refusal)!);
    }

    /// <inheritdoc cref="Authorizer.MayInspect"/>
    public bool MayInspect(Caller caller, string keyspace) => Authorizer.MayInspect(users.Last, caller, keyspace);

    /// <summary>Returns the keys that a caller may learn of, according to the last known user table.</summary>
    public KeyView ViewOf(Caller caller) => KeyView.Of(users.Last, caller, map());

    /// <inheritdoc cref="KeyView.Disclose"/>
    public NodeError Disclose(Caller caller, NodeError error) =>
        error.Code == NodeErrorCode.EpochNotMatch ? ViewOf(caller).Disclose(error) : error;

    /// <summary>
    /// Returns the reason for denying the request based on this node's user table, or null if it is allowed. The check
    /// is neither audited nor charged to a rate limit.
    /// </summary>
    public NodeError? Check(Caller caller, AccessRequest access)
    {
        // If this node checks no permissions, return before asking for a recent user table, which would cause an
        // unnecessary call to the meta group.
        if (!IsGuarding) return null;
        var recent = users.Recent();
        var state = new SecurityState(options, recent ?? users.Last)
        {
            IsStale = recent is null, Map = map(), Now = caller.Token is null ? default : wallClock.GetUtcNow(),
        };
        return Authorizer.Refusal(state, caller, access);
    }

    /// <summary>Whether an admitted caller has an admin permission, according to the last known user table.</summary>
    public bool HasScope(Caller caller, string method, Scope scope) =>
        Check(caller, new AccessRequest(method, scope) { OnMetaGroupLoss = MetaGroupLossPolicy.UseLastKnownUsers })
            is null;

    /// <summary>
    /// Applies the rate limit and writes the audit record. It must be called once for every decision. Returns the error
    /// for the caller, or null if the request may proceed.
    /// </summary>
    public NodeError? Conclude(Caller caller, AccessRequest access, NodeError? refusal)
    {
        if (access.KeysInPlaceOfScope is not null)
            access.IsAdmittedByKeys = refusal is null && !HasScope(caller, access.Method, access.Scope);

        caller = access.Charged(caller);
        refusal ??= rateLimiter.Admit(caller, access);
        audit?.Note(caller, access, refusal);
        return refusal;
    }

    /// <summary>The rate limiter to which the sizes of responses are charged, or null if no limit is set.</summary>
    public UserRateLimiter? RateLimiter => rateLimiter.IsOn ? rateLimiter : null;

    /// <summary>Waits until the user table is current, or until reading it from the meta group has failed.</summary>
    public async ValueTask RefreshAsync(CancellationToken cancellationToken)
    {
        try
        {
            await users.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (NodeException)
        {
            // The failure can be ignored. Check uses the last known user table, and refuses requests if that table is
            // too old.
        }
    }

    /// <summary>
    /// Returns the current security mode. If the user table has no users, it is refreshed first, because another node
    /// may just have created the first user together with the key that signs tokens.
    /// </summary>
    public async ValueTask<SecurityMode> ConfirmModeAsync(CancellationToken cancellationToken)
    {
        if (Mode == SecurityMode.Users) return SecurityMode.Users;
        await RefreshAsync(cancellationToken).ConfigureAwait(false);
        return Mode;
    }

    /// <summary>Returns the id of the user who owns the caller's leases and client sessions, or 0 if none.</summary>
    public uint UserIdOf(Caller caller) => caller.Kind switch
    {
        CallerKind.Certificate or CallerKind.Token => users.Last.FindUser(caller.Name)?.Id ?? 0,
        CallerKind.External => users.Last.FindIdentity(caller.Name)?.Id ?? 0,
        _ => 0,
    };
}
