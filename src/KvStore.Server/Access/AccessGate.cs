using KvStore.Node;
using KvStore.Node.Users;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.RateLimits;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>Makes all authorization decisions of a node (docs/internals/decisions/users.md). Thread-safe.</summary>
/// <param name="mayBeEtcd">False only for a keyspace that is known not to be an etcd keyspace.</param>
internal sealed class AccessGate(KnownUsers users, KvStoreServerOptions options, Func<string, bool> mayBeEtcd,
    UserRateLimiter? shares = null, AuditLog? audit = null)
{
    private static readonly NodeError
        CutOff = new(NodeErrorCode.Unavailable,
            "this node has lost contact with the meta group and cannot check permissions; try another node or retry "
            + "later")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        },
        NodeCertificateOnly = new(NodeErrorCode.PermissionDenied,
            "administrators cannot be verified while the meta group has no quorum; present a node certificate instead "
            + "(--cert node-1.crt)"),
        NoCertificate = new(NodeErrorCode.Unauthenticated,
            "a client certificate is required because the cluster has no users");

    /// <summary>False if calls need neither authorization nor auditing, so that they can bypass the gate.</summary>
    public bool IsOn => IsGuarding || audit is { IsExplicitlyEnabled: true };

    /// <summary>The last user table that this node has seen, which may be arbitrarily stale.</summary>
    public UserTable LastUsers => users.Last;

    /// <summary>
    /// Whether this node checks permissions. Users can be created only if all nodes require TLS, and an etcd keyspace
    /// can be protected only if each node requires TLS or allows etcd passwords without it. A node with either setting
    /// therefore checks even while it knows no users, because its user table may be stale.
    /// </summary>
    public bool IsGuarding => options.Tls == TlsMode.Required || options.EtcdPasswordsWithoutTls
        || users.Last is { IsEmpty: false } or { HasEtcdAuth: true };

    /// <summary>
    /// Returns the reason for denying the request, or null if it is allowed. The user table is refreshed before a
    /// denial, so that a new permission takes effect immediately.
    /// </summary>
    public async ValueTask<NodeError?> DecideAsync(Caller caller, AccessRequest access,
        CancellationToken cancellationToken)
    {
        var refusal = Check(caller, access);
        if (refusal is not null)
        {
            await RefreshAsync(cancellationToken).ConfigureAwait(false);
            refusal = Check(caller, access);
        }
        return Conclude(caller, access, refusal);
    }

    /// <summary>
    /// Refuses a caller who is not a user, before the request is read or relayed. The request itself is decided later,
    /// so a caller who passes is neither audited nor charged here.
    /// </summary>
    /// <exception cref="NodeException">The caller is refused.</exception>
    public async ValueTask RequireUserAsync(Caller caller, string method, MetaGroupLossPolicy whenCutOff,
        CancellationToken cancellationToken)
    {
        var access = new AccessRequest(method, Scope.User) { WhenCutOff = whenCutOff };
        if (Check(caller, access) is null) return;
        await RefreshAsync(cancellationToken).ConfigureAwait(false);
        if (Check(caller, access) is { } refusal) throw new NodeException(Conclude(caller, access, refusal)!);
    }

    /// <summary>
    /// Whether a caller may see a keyspace's revision and size. This requires a permission on one of its keys, or any
    /// admin permission, since administrators can read the same figures in the metrics.
    /// </summary>
    public bool MayInspect(Caller caller, string keyspace)
    {
        var known = users.Last;
        if ((known.IsEmpty && !known.Protects(keyspace)) || caller.Kind == CallerKind.Node) return true;
        if (EtcdAuthorizer.UserOf(known, caller) is not null) return caller.Keyspace == keyspace;
        return caller.Kind is CallerKind.Certificate or CallerKind.Token && known.RightsOf(caller.Name) is { } rights
            && (rights.Admin != AdminPermissions.None || rights.HasKeysIn(keyspace));
    }

    /// <summary>Checks a request against the given user table only. The caller must already be admitted.</summary>
    public static NodeError? RefusalBy(UserTable known, Caller caller, AccessRequest access) => known.IsEmpty
        ? EtcdAuthorizer.OpenClusterRefusal(known, caller, access) : Authorizer.Refusal(known, caller, access);

    /// <summary>
    /// Returns the reason for denying the request based on this node's user table, or null if it is allowed. The check
    /// is neither audited nor charged to a rate limit.
    /// </summary>
    public NodeError? Check(Caller caller, AccessRequest access)
    {
        if (!IsGuarding) return null;
        var known = users.Recent()
            ?? (caller.Kind == CallerKind.Node || access.WhenCutOff == MetaGroupLossPolicy.UseLastKnownUsers
            ? users.Last : null);
        if (known is null)
        {
            // If the cluster accepts plain text and has no users, only an etcd keyspace can have become protected since
            // this node lost contact with the meta group.
            if (options.Tls != TlsMode.Required && users.Last.IsEmpty
                && EtcdAuthorizer.FindKeyspace(caller, access, mayBeEtcd, static (test, name) => test(name)) is null)
                return null;
            return access.WhenCutOff == MetaGroupLossPolicy.NodeCertificateOnly ? NodeCertificateOnly : CutOff;
        }
        var refusal = RefusalBy(known, caller, access);
        if (refusal is not null || !known.IsEmpty || options.Tls != TlsMode.Required) return refusal;
        // On this node, only a caller with a certificate is identified as an etcd user.
        if (caller.Kind is CallerKind.Certificate or CallerKind.Node or CallerKind.EtcdUser
            || access.Scope == Scope.Anybody)
            return null;
        if (users.Recent() is null) return CutOff;
        // While a cluster migrates to TLS, other nodes still admit plain-text callers and forward their calls.
        return caller is { IsForwarded: true, Kind: CallerKind.Nobody } ? null : NoCertificate;
    }

    /// <summary>
    /// Applies the rate limit and writes the audit record. It must be called once for every decision. Returns the error
    /// for the caller, or null if the request may proceed.
    /// </summary>
    public NodeError? Conclude(Caller caller, AccessRequest access, NodeError? refusal)
    {
        if (access.IsRelayedUnchecked && caller.IsForwarded) caller = caller with { IsForwarded = false };
        refusal ??= shares?.Admit(caller, access);
        audit?.Note(caller, access, refusal);
        return refusal;
    }

    /// <summary>The rate limiter to which the sizes of responses are charged, or null if no limit is set.</summary>
    public UserRateLimiter? Shares => shares is { IsOn: true } ? shares : null;

    /// <summary>Waits until the user table is current, or until reading it from the meta group has failed.</summary>
    public async ValueTask RefreshAsync(CancellationToken cancellationToken)
    {
        try
        {
            await users.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (NodeException)
        {
            // Check uses the last known user table, and refuses requests if that table is too old.
        }
    }

    /// <summary>Returns the id of the user who owns the caller's leases and client sessions, or 0 if none.</summary>
    public uint UserIdOf(Caller caller) =>
        caller.Kind is CallerKind.Certificate or CallerKind.Token ? users.Last.FindUser(caller.Name)?.Id ?? 0 : 0;
}
