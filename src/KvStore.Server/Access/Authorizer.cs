using KvStore.Node;
using KvStore.Server.Accounts;
using KvStore.Server.Issuers;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;

namespace KvStore.Server.Access;

/// <summary>Decides requests. Every method is a pure function (docs/internals/decisions/users.md).</summary>
internal static class Authorizer
{
    public static readonly NodeError InvalidToken = new(NodeErrorCode.TokenExpired,
        "the token has expired, was invalidated by a change to its user, or was issued by another cluster; sign in "
        + "again");

    private static readonly NodeError
        MetaGroupLost = new(NodeErrorCode.Unavailable,
            "this node has lost contact with the meta group and cannot check permissions; try another node or retry "
            + "later")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        },
        NodeCertificateOnly = new(NodeErrorCode.PermissionDenied,
            "administrators cannot be verified while the meta group has no quorum; present a node certificate instead "
            + "(--cert node-1.crt)"),
        NoCertificate = new(NodeErrorCode.Unauthenticated,
            "a client certificate is required because the cluster has no users"),
        ForeignLock = new(NodeErrorCode.PermissionDenied,
            "the user who granted the lease may not write a lock that the lease claims"),
        SignedOut = new(NodeErrorCode.TokenExpired, "the user has signed out of the console; sign in again"),
        NoRule = new(NodeErrorCode.PermissionDenied, "the call is denied because no authorization rule covers it"),
        NotSignedIn = new(NodeErrorCode.Unauthenticated,
            "authentication is required: present a user certificate, or sign in with a user name and password over "
            + "TLS");

    /// <summary>Returns the reason for denying the request, or null if it is allowed.</summary>
    public static NodeError? Refusal(in SecurityState state, Caller caller, AccessRequest access)
    {
        if (state.Mode == SecurityMode.Open) return null;
        if (access.Scope == Scope.Denied) return NoRule;
        if (access.Scope != Scope.Anybody && LapseOf(state, caller) is { } lapse) return lapse;
        if (state.IsStale && caller.Kind != CallerKind.Node
            && access.OnMetaGroupLoss != MetaGroupLossPolicy.UseLastKnownUsers)
            return StaleRefusal(state, caller, access);
        return state.Mode switch
        {
            SecurityMode.Certificates => CertificateRefusal(state, caller, access),
            SecurityMode.EtcdRoot => RootRefusal(state, caller, access),
            _ => PermissionRefusal(state.Users, caller, access),
        };
    }

    /// <summary>
    /// Runs only those checks of <see cref="Refusal"/> that depend on the user table alone. Use it to check an
    /// additional permission of a caller whose call has already passed the full authorization.
    /// </summary>
    public static NodeError? PermissionRefusal(UserTable users, Caller caller, AccessRequest access)
    {
        if (access.ClaimUser is { } granter && !users.IsEmpty) return ClaimRefusal(users, caller, granter, access);
        if (access.Scope == Scope.Anybody || caller.Kind == CallerKind.Node) return null;
        if (users.IsEmpty) return EtcdAuthorizer.RefusalWithoutClusterUsers(users, caller, access);
        if (PermissionsOf(users, caller) is { } rights) return PermissionCheck.Refusal(rights, access);
        return caller.Kind switch
        {
            CallerKind.EtcdUser => EtcdAuthorizer.UserRefusal(users, caller, access),
            CallerKind.Anonymous => NotSignedIn,
            CallerKind.Token or CallerKind.BadToken => caller.TokenRefusal ?? InvalidToken,
            CallerKind.External => caller.Token!.RefusalIn(users),
            _ => new NodeError(NodeErrorCode.Unauthenticated,
                $"the certificate was issued to '{caller.Name}', which is not a user of this cluster")
            {
                Reason = NodeErrorReason.UnknownUser,
            },
        };
    }

    /// <summary>
    /// Whether a caller may see a keyspace's revision and size. This requires a permission on one of its keys, or any
    /// admin permission, since administrators can read the same figures in the metrics.
    /// </summary>
    public static bool MayInspect(UserTable users, Caller caller, string keyspace)
    {
        if ((users.IsEmpty && !users.Protects(keyspace)) || caller.Kind == CallerKind.Node) return true;
        if (EtcdAuthorizer.UserOf(users, caller) is not null) return caller.Keyspace == keyspace;
        return PermissionsOf(users, caller) is { } rights
            && (rights.Admin != AdminPermissions.None || rights.HasKeysIn(keyspace));
    }

    /// <summary>Returns the intervals that the caller's roles permit it to write, in order.</summary>
    public static IReadOnlyList<KeyBounds> Writable(UserTable users, Caller caller, string keyspace) =>
        PermissionsOfAnyUser(users, caller)?.Writable(keyspace) ?? [];

    /// <summary>Like <see cref="PermissionsOf"/>, but also for the users of etcd keyspaces.</summary>
    public static UserPermissions? PermissionsOfAnyUser(UserTable users, Caller caller) =>
        EtcdAuthorizer.UserOf(users, caller) is { } user
            ? users.EtcdAuthOf(caller.Keyspace)!.RightsOf(user) : PermissionsOf(users, caller);

    /// <summary>Returns null unless the caller has proved to be a user of the cluster or of a trusted issuer.</summary>
    public static UserPermissions? PermissionsOf(UserTable users, Caller caller) => caller.Kind switch
    {
        CallerKind.Certificate => users.RightsOf(caller.Name),
        CallerKind.Token when users.RightsOf(caller.Name) is { User.Password: { } password } rights
            && Tokens.StampOf(password) == caller.Stamp => rights,
        CallerKind.External => caller.Token!.RightsIn(users),
        _ => null,
    };

    /// <summary>Returns the refusal of a credential that has lapsed, although its holder may still be a user.</summary>
    private static NodeError? LapseOf(in SecurityState state, Caller caller)
    {
        if (caller.Token?.ExpiresAt <= state.Now) return TokenErrors.Expired;
        if (caller.Session is { } session && PermissionsOf(state.Users, caller) is { } rights
            && !session.IsOpenFor(rights.User.Id, state.Users))
            return SignedOut;
        if (!caller.IsNodeRemovedFrom(state.Map)) return null;
        // The client of a forwarded call is not at fault, and should try another node.
        return new NodeError(caller.IsForwarded ? NodeErrorCode.Unavailable : NodeErrorCode.Unauthenticated,
            $"node {caller.Name} was removed from the cluster, so its certificate has no permissions")
        {
            Reason = NodeErrorReason.NodeRemoved,
        };
    }

    private static NodeError? StaleRefusal(in SecurityState state, Caller caller, AccessRequest access)
    {
        // This node's user table is stale, but a request that cannot touch an etcd keyspace is still allowed. The only
        // restriction that the node can have missed is an etcd keyspace enabling authentication, because cluster users
        // cannot be created while this node accepts plain text.
        if (state.Mode == SecurityMode.EtcdUsers && EtcdAuthorizer.FindKeyspace(caller, access, state.Map,
            static (map, name) => map?.FindKeyspace(name) is not { IsEtcd: false }) is null)
            return null;
        return access.OnMetaGroupLoss == MetaGroupLossPolicy.NodeCertificateOnly ? NodeCertificateOnly : MetaGroupLost;
    }

    private static NodeError? CertificateRefusal(in SecurityState state, Caller caller, AccessRequest access)
    {
        // A user of an etcd keyspace counts as having a certificate. When certificates are required, the node
        // recognizes an etcd user only if the caller has also presented a certificate.
        if (caller.Kind is CallerKind.Certificate or CallerKind.Node or CallerKind.EtcdUser
            || access.Scope == Scope.Anybody)
            return null;
        if (state.IsStale) return MetaGroupLost;
        // Accept an anonymous call if it was forwarded. While a cluster migrates to TLS, other nodes still admit
        // plain-text callers and forward their calls.
        return caller is { IsForwarded: true, Kind: CallerKind.Anonymous } ? null : NoCertificate;
    }

    private static NodeError? RootRefusal(in SecurityState state, Caller caller, AccessRequest access)
    {
        if (access.Scope == Scope.Anybody || caller.Kind == CallerKind.Node) return null;
        if (EtcdAuthorizer.IsRoot(state.Users, caller)) return null;

        return caller.Kind switch
        {
            CallerKind.EtcdUser => EtcdAuthorizer.UserRefusal(state.Users, caller, access),
            CallerKind.Certificate => EtcdAuthorizer.RootRequired,
            // The cluster may have users by now, who need no certificate.
            _ when state.IsStale => MetaGroupLost,
            CallerKind.Anonymous => NoCertificate,
            _ => InvalidToken,
        };
    }

    /// <summary>
    /// The roles of an issuer's identity follow from its token, so they are known only if that identity is the caller.
    /// </summary>
    private static NodeError? ClaimRefusal(UserTable users, Caller caller, uint granter, AccessRequest access) =>
        (users.FindUser(granter) is { } user ? users.RightsOf(user.Name) : PermissionsOf(users, caller)) is { } rights
        && rights.User.Id == granter && PermissionCheck.Refusal(rights, access) is null ? null : ForeignLock;
}
