using KvStore.Node;
using KvStore.Node.Users;
using KvStore.Server.Audit;
using KvStore.Server.Configuration;
using KvStore.Server.Shares;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>
/// The one place where it is decided whether a caller may (docs/internals/decisions/users.md). Thread-safe.
/// </summary>
/// <param name="mayBeEtcd">False only for a keyspace that is known not to be an etcd keyspace.</param>
internal sealed class AccessGate(KnownUsers users, KvStoreServerOptions options, Func<string, bool> mayBeEtcd,
    FairShares? shares = null, AuditLog? audit = null)
{
    private static readonly NodeError
        CutOff = new(NodeErrorCode.Unavailable,
            "this node has lost contact with the meta group and cannot check permissions; try another node or retry "
            + "later")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        },
        OwnersOnly = new(NodeErrorCode.PermissionDenied,
            "administrators cannot be verified while the meta group has no quorum; present a node certificate instead "
            + "(--cert node-1.crt)"),
        NoCertificate = new(NodeErrorCode.Unauthenticated,
            "a client certificate is required because the cluster has no users");

    /// <summary>False: nothing has to be asked.</summary>
    public bool IsOn => IsGuarding || audit is { IsAskedFor: true };

    /// <summary>As old as they may be.</summary>
    public UserTable LastUsers => users.Last;

    /// <summary>
    /// Users come only to a cluster whose nodes all require TLS, and an etcd keyspace is protected only if each node
    /// requires TLS or allows etcd passwords without it. Such a node has to know, too, that there are no users.
    /// </summary>
    public bool IsGuarding => options.Tls == TlsMode.Required || options.EtcdPasswordsWithoutTls
        || users.Last is { IsEmpty: false } or { HasEtcdAuth: true };

    /// <summary>Null: go on. It refuses only by the newest users, so that a right counts as soon as given.</summary>
    public async ValueTask<NodeError?> DecideAsync(Caller caller, AccessRequest demand,
        CancellationToken cancellationToken)
    {
        var refusal = Check(caller, demand);
        if (refusal is not null)
        {
            await RefreshAsync(cancellationToken).ConfigureAwait(false);
            refusal = Check(caller, demand);
        }
        return Conclude(caller, demand, refusal);
    }

    /// <summary>
    /// Refuses a caller who is not a user, before the request is read or relayed. The request itself is decided later,
    /// so a caller who passes is neither audited nor charged here.
    /// </summary>
    /// <exception cref="NodeException">The caller is refused.</exception>
    public async ValueTask RequireUserAsync(Caller caller, string method, WhenCutOff whenCutOff,
        CancellationToken cancellationToken)
    {
        var demand = new AccessRequest(method, Scope.User) { WhenCutOff = whenCutOff };
        if (Check(caller, demand) is null) return;
        await RefreshAsync(cancellationToken).ConfigureAwait(false);
        if (Check(caller, demand) is { } refusal) throw new NodeException(Conclude(caller, demand, refusal)!);
    }

    /// <summary>
    /// Whether a caller may learn a keyspace's revision and size. That takes a permission on one of its keys, or an
    /// admin permission, with which the metrics show the same.
    /// </summary>
    public bool MayInspect(Caller caller, string keyspace)
    {
        var known = users.Last;
        if ((known.IsEmpty && !known.Protects(keyspace)) || caller.Kind == CallerKind.Node) return true;
        if (EtcdAuthorizer.UserOf(known, caller) is not null) return caller.Keyspace == keyspace;
        return caller.Kind is CallerKind.Certificate or CallerKind.Token && known.RightsOf(caller.Name) is { } rights
            && (rights.Admin != AdminRights.None || rights.HasKeysIn(keyspace));
    }

    /// <summary>Decides by the given users alone, for a caller whom the gate has admitted.</summary>
    public static NodeError? RefusalBy(UserTable known, Caller caller, AccessRequest demand) => known.IsEmpty
        ? EtcdAuthorizer.OpenClusterRefusal(known, caller, demand) : Authorizer.Refusal(known, caller, demand);

    /// <summary>Why it would be refused by what this node knows, or null. Leaves no trace.</summary>
    public NodeError? Check(Caller caller, AccessRequest demand)
    {
        if (!IsGuarding) return null;
        var known = users.Recent()
            ?? (caller.Kind == CallerKind.Node || demand.WhenCutOff == WhenCutOff.ByLastUsers ? users.Last : null);
        if (known is null)
        {
            // Only the etcd keyspaces of a cluster that accepts plain text can have been closed in the meantime.
            if (options.Tls != TlsMode.Required && users.Last.IsEmpty
                && EtcdAuthorizer.FindKeyspace(caller, demand, mayBeEtcd, static (test, name) => test(name)) is null)
                return null;
            return demand.WhenCutOff == WhenCutOff.OwnersOnly ? OwnersOnly : CutOff;
        }
        var refusal = RefusalBy(known, caller, demand);
        if (refusal is not null || !known.IsEmpty || options.Tls != TlsMode.Required) return refusal;
        // On this node, only a caller with a certificate is identified as an etcd user.
        if (caller.Kind is CallerKind.Certificate or CallerKind.Node or CallerKind.EtcdUser
            || demand.Scope == Scope.Anybody)
            return null;
        if (users.Recent() is null) return CutOff;
        // While a cluster changes over to TLS, other nodes still let in callers without it.
        return caller is { IsForwarded: true, Kind: CallerKind.Nobody } ? null : NoCertificate;
    }

    /// <summary>Every decision ends here, once. Returns what the caller is told; null: go on.</summary>
    public NodeError? Conclude(Caller caller, AccessRequest demand, NodeError? refusal)
    {
        if (demand.IsRelayedUnseen && caller.IsForwarded) caller = caller with { IsForwarded = false };
        refusal ??= shares?.Admit(caller, demand);
        audit?.Note(caller, demand, refusal);
        return refusal;
    }

    /// <summary>To be told the size of answers about keys; null: nobody's count.</summary>
    public FairShares? Shares => shares is { IsOn: true } ? shares : null;

    /// <summary>Waits for the newest users, or until it is clear that they cannot be had.</summary>
    public async ValueTask RefreshAsync(CancellationToken cancellationToken)
    {
        try
        {
            await users.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (NodeException)
        {
            // Check goes by what is known, and refuses when that is too old.
        }
    }

    /// <summary>Whose leases and client sessions the caller's are; 0: no user's.</summary>
    public uint UserIdOf(Caller caller) =>
        caller.Kind is CallerKind.Certificate or CallerKind.Token ? users.Last.FindUser(caller.Name)?.Id ?? 0 : 0;
}
