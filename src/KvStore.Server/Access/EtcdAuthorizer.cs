using System.Runtime.InteropServices;
using KvStore.Node;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>Applies the users and roles that belong to single etcd keyspaces (docs/internals/etcd.md).</summary>
internal static class EtcdAuthorizer
{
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
    /// Authorizes a request in a cluster without users, where only protected etcd keyspaces are restricted.
    /// </summary>
    public static NodeError? RefusalWithoutClusterUsers(UserTable users, Caller caller, AccessRequest access)
    {
        if (!users.HasEtcdAuth) return null;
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
