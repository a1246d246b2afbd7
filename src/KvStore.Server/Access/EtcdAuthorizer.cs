using System.Runtime.InteropServices;
using KvStore.Node;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>Applies the users and roles that belong to single etcd keyspaces (docs/internals/etcd.md).</summary>
internal static class EtcdAuthorizer
{
    public static readonly NodeError RootRequired = new(NodeErrorCode.PermissionDenied,
        "etcd authentication is enabled, so this call needs a user with the role root in every etcd keyspace that has "
        + "it enabled, or a node's certificate. Use such a certificate (kvctl cert create client root), also to admit "
        + "other clients with kvctl user init; see the upgrade steps of 0.10.0");

    /// <summary>
    /// Whether the caller administers a cluster whose only users are those of etcd keyspaces. An administrator can read
    /// every keyspace, so the root of one keyspace is not enough if others are protected too.
    /// </summary>
    public static bool IsRoot(UserTable users, Caller caller)
    {
        if (!users.IsEmpty || !users.HasEtcdAuth) return false;
        if (caller.Kind is not (CallerKind.Certificate or CallerKind.Token)) return false;

        foreach (var auth in users.State.EtcdAuth.Where(auth => auth.Enabled))
        {
            var user = users.EtcdAuthOf(auth.Keyspace)!.FindUser(caller.Name);
            if (user is null || !user.Roles.Contains(EtcdAuthTable.Root)) return false;
            if (caller.Kind == CallerKind.Token && user.Stamp != caller.Stamp) return false;
        }
        return true;
    }

    /// <summary>
    /// Returns the users of the only protected keyspace, or null if there are several or none. A password belongs to
    /// one keyspace, so only then can it prove <see cref="IsRoot"/>.
    /// </summary>
    public static EtcdAuthTable? OnlyProtected(UserTable users) =>
        users.State.EtcdAuth.Where(auth => auth.Enabled).ToList() is [var only]
            ? users.EtcdAuthOf(only.Keyspace) : null;

    /// <summary>Returns the caller's record, or null unless it is a valid user of a protected keyspace.</summary>
    public static EtcdUserRecord? UserOf(UserTable users, Caller caller) =>
        caller.Kind == CallerKind.EtcdUser && users.EtcdAuthOf(caller.Keyspace) is { Record.Enabled: true } auth
        && auth.FindUser(caller.EtcdName) is { } user && user.Stamp == caller.Stamp ? user : null;

    /// <summary>Returns the reason for denying an etcd user's request, or null if it is allowed.</summary>
    public static NodeError? UserRefusal(UserTable users, Caller caller, AccessRequest access)
    {
        if (UserOf(users, caller) is not { } user) return Authorizer.InvalidToken;
        var isForRoot = access.AllowsEtcdRoot || (access.LeaseUser is not null && access.Keyspace == caller.Keyspace);
        return isForRoot && user.Roles.Contains(EtcdAuthTable.Root) ? null
            : PermissionCheck.Refusal(users.EtcdAuthOf(caller.Keyspace)!.RightsOf(user), access);
    }

    /// <summary>
    /// Applies the restrictions of the protected etcd keyspaces in a cluster without users.
    /// </summary>
    public static NodeError? RefusalWithoutClusterUsers(UserTable users, Caller caller, AccessRequest access)
    {
        if (!users.HasEtcdAuth || IsRoot(users, caller)) return null;
        if (caller.Kind == CallerKind.EtcdUser && users.Protects(caller.Keyspace))
            return UserRefusal(users, caller, access);
        if (FindKeyspace(caller, access, users, static (table, name) => table.Protects(name)) is not { } keyspace)
            return null;
        return caller.Kind == CallerKind.BadToken ? Authorizer.InvalidToken : new NodeError(
            caller.Kind == CallerKind.Anonymous ? NodeErrorCode.Unauthenticated : NodeErrorCode.PermissionDenied,
            $"the keyspace '{keyspace}' has etcd authentication enabled; sign in as one of its users through the etcd "
            + "API, or create users of the cluster with kvctl user init");
    }

    /// <summary>
    /// Returns the first of the request's keyspaces that satisfies the predicate, or null. Native calls that backups
    /// need always yield null, because they require no etcd user.
    /// </summary>
    public static string? FindKeyspace<T>(Caller caller, AccessRequest access, T state, Func<T, string, bool> matches)
    {
        if (caller.Keyspace is { } called)
        {
            if (matches(state, called)) return called;
        }
        else if (access.IsNeededByBackups) return null;
        if (access.Keyspace is { } named && matches(state, named)) return named;
        foreach (ref readonly var key in CollectionsMarshal.AsSpan(access.Keys))
            if (matches(state, key.Keyspace)) return key.Keyspace;
        return null;
    }
}
