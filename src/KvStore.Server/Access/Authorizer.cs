using System.Runtime.InteropServices;
using KvStore.Node;
using KvStore.Server.Accounts;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>Whether a caller may. A refusal depends on nothing that is stored under keys, and names no key.</summary>
internal static class Authorizer
{
    private static readonly NodeError
        NoRule = new(NodeErrorCode.PermissionDenied, "no rule allows this call"),
        NotSignedIn = new(NodeErrorCode.Unauthenticated,
            "the cluster serves its users only: show a user's certificate, or name and password, over TLS"),
        TokenEnded = new(NodeErrorCode.TokenExpired, "the token has ended, or is none of this cluster: sign in again"),
        // Its kept results are not this user's to see; the SDK opens another one.
        ForeignSession = new(NodeErrorCode.SessionExpired, "the client session is not this user's; not applied");

    /// <summary>Null: the caller may.</summary>
    public static NodeError? Refusal(UserTable users, Caller caller, AccessRequest demand)
    {
        if (demand.Scope == Scope.Nobody) return NoRule;
        if (demand.Scope == Scope.Anybody || caller.Kind == CallerKind.Node) return null;
        if (caller.Kind == CallerKind.Nobody) return NotSignedIn;
        if (caller.Kind == CallerKind.BadToken) return TokenEnded;
        var rights = users.RightsOf(caller.Name);
        if (caller.Kind == CallerKind.Token
            && (rights?.User.Password is not { } password || Tokens.StampOf(password) != caller.Stamp))
            return TokenEnded;
        return rights is not null ? Refusal(rights, demand)
            : new NodeError(NodeErrorCode.Unauthenticated, $"the certificate is for '{caller.Name}', who is no user");
    }

    private static NodeError? Refusal(UserRights rights, AccessRequest demand)
    {
        foreach (ref readonly var key in CollectionsMarshal.AsSpan(demand.Keys))
            if (!rights.May(key.Rights, key.Keyspace, key.Key.Span, key.End))
                return Denied(rights, Lack(key));
        if (Lack(rights, demand.Scope) is { } lack) return Denied(rights, lack);
        if (demand.LeaseUser is { } holder && holder != rights.User.Id && !rights.Admin.HasFlag(AdminRights.Cluster))
            return Denied(rights, "has not granted this lease");
        return demand.SessionUser is { } opener && opener != rights.User.Id ? ForeignSession : null;
    }

    private static string Lack(in KeyDemand key)
    {
        var verb = key.Rights switch { KeyRights.Read => "read", KeyRights.Write => "write", _ => "read and write" };
        var what = key.Operation == KeyDemands.LockOperation ? "this lock" : key.End is null ? "this key"
            : "all of these keys";
        return $"may not {verb} {what}";
    }

    private static string? Lack(UserRights rights, Scope scope) => scope switch
    {
        Scope.User => null,
        Scope.Keys => rights.HasKeys ? null : "has no right on any key",
        Scope.Metrics => rights.Admin != AdminRights.None ? null : "lacks admin on metrics",
        Scope.Cluster => rights.Admin.HasFlag(AdminRights.Cluster) ? null : "lacks admin on cluster",
        Scope.Users => rights.Admin.HasFlag(AdminRights.Users) ? null : "lacks admin on users",
        Scope.Backups => rights.Admin.HasFlag(AdminRights.Backups) ? null : "lacks admin on backups",
        _ => throw new ArgumentOutOfRangeException(nameof(scope)),
    };

    private static NodeError Denied(UserRights rights, string why) =>
        new(NodeErrorCode.PermissionDenied, $"user {rights.User.Name} {why}");
}
