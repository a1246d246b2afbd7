using System.Collections.Concurrent;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Users;

/// <summary>
/// The users, roles, token issuers and revoked keys of a cluster at one revision. The table and its records are
/// immutable.
/// </summary>
internal sealed class UserTable(UsersState state)
{
    public const string AllKeyspaces = "*";
    /// <summary>
    /// The number of recent change ids that are kept. It must never change, because the ids are replicated state.
    /// </summary>
    private const int ChangeIdsKept = 256;

    /// <summary>The built-in role, which has all permissions.</summary>
    public static readonly RoleRecord Admin = new()
    {
        Name = "admin", Admin = (uint)AdminPermissions.All,
        Permissions = { new PermissionRecord { Keyspace = AllKeyspaces, Rights = (uint)KeyPermissions.ReadWrite } },
    };

    public static readonly UserTable Empty = new(new UsersState());

    private readonly Dictionary<string, UserRecord> _users = state.Users.ToDictionary(user => user.Name);
    private readonly Dictionary<uint, UserRecord> _usersById =
        state.Users.DistinctBy(user => user.Id).ToDictionary(user => user.Id);
    private readonly Dictionary<string, RoleRecord> _roles = state.Roles.ToDictionary(role => role.Name);
    /// <summary>A cache of each user's permissions. They are computed on first use instead of during apply.</summary>
    private readonly ConcurrentDictionary<string, UserPermissions> _rights = [];
    private readonly Dictionary<string, EtcdAuthTable> _etcd =
        state.EtcdAuth.ToDictionary(auth => auth.Keyspace, auth => new EtcdAuthTable(auth));
    private readonly Dictionary<string, IdentityRecord> _identities = state.Identities.ToDictionary(each => each.Name);
    private readonly HashSet<string> _revokedKeys = [.. state.Revocations?.Keys.Select(key => key.KeyHash) ?? []];
    private readonly Dictionary<uint, ulong> _signOuts =
        state.SignOuts.ToDictionary(signOut => signOut.UserId, signOut => signOut.Revision);

    public UsersState State => state;

    /// <summary>A counter that grows with every change, including changes to the users of etcd keyspaces.</summary>
    public ulong Version => state.Revision + state.EtcdRevision + Revocations.Revision;

    public RevocationList Revocations { get; } = state.Revocations ?? new();

    /// <summary>Whether some etcd keyspace has authentication enabled.</summary>
    public bool HasEtcdAuth { get; } = state.EtcdAuth.Any(auth => auth.Enabled);

    /// <summary>
    /// Whether the cluster has never had a user. Once this is false, it stays false at all later revisions.
    /// </summary>
    public bool IsEmpty => state.Revision == 0;

    public UserRecord? FindUser(string name) => _users.GetValueOrDefault(name);

    public UserRecord? FindUser(uint id) => _usersById.GetValueOrDefault(id);

    public RoleRecord? FindRole(string name) => name == Admin.Name ? Admin : _roles.GetValueOrDefault(name);

    public IssuerRecord? FindIssuer(string name) => state.Issuers.FirstOrDefault(issuer => issuer.Name == name);

    public IdentityRecord? FindIdentity(string name) => _identities.GetValueOrDefault(name);

    public bool IsRevoked(string keyHash) => _revokedKeys.Contains(keyHash);

    /// <summary>Whether the user has signed out of the web console after this revision of the table.</summary>
    public bool HasSignedOutSince(uint userId, ulong revision) => _signOuts.GetValueOrDefault(userId) > revision;

    /// <summary>Returns the user's permissions, or null if the user does not exist.</summary>
    public UserPermissions? RightsOf(string name)
    {
        if (_rights.TryGetValue(name, out var rights)) return rights;
        if (FindUser(name) is not { } user) return null;
        return _rights[name] = RightsOf(user);
    }

    /// <summary>Computes the permissions of a user, who does not have to be in the table.</summary>
    public UserPermissions RightsOf(UserRecord user) =>
        new(user, [.. user.Roles.Select(FindRole).OfType<RoleRecord>()]);

    /// <summary>Returns the users and roles of an etcd keyspace, or null if it has never had any.</summary>
    public EtcdAuthTable? EtcdAuthOf(string? keyspace) => keyspace is null ? null : _etcd.GetValueOrDefault(keyspace);

    /// <summary>Whether the keyspace is an etcd keyspace with authentication enabled.</summary>
    public bool Protects(string? keyspace) => EtcdAuthOf(keyspace) is { Record.Enabled: true };

    /// <summary>Returns the table with these records of etcd keyspaces instead of the current ones.</summary>
    public UserTable WithEtcdAuth(IEnumerable<EtcdAuthRecord> records)
    {
        var next = new UsersState(state) { EtcdRevision = state.EtcdRevision + 1 };
        next.EtcdAuth.Clear();
        next.EtcdAuth.AddRange(records.OrderBy(auth => auth.KeyspaceId));
        return new UserTable(next);
    }

    /// <summary>
    /// Returns the next revision of the table, without the permissions that name the keyspace. The revision advances
    /// even if there are none, so that a grant which was checked against the keyspace is checked again.
    /// </summary>
    public UserTable WithoutGrantsOn(string keyspace)
    {
        var next = new UsersState(state) { Revision = state.Revision + 1 };
        foreach (var role in next.Roles)
        {
            var kept = role.Permissions.Where(permission => permission.Keyspace != keyspace).ToList();
            role.Permissions.Clear();
            role.Permissions.AddRange(kept);
        }

        return new UserTable(next);
    }

    public UserTable WithRevocations(RevocationList list) => new(new UsersState(state) { Revocations = list });

    /// <summary>
    /// Returns the next revision of the table, in which the identity has an id. Returns null if its issuer does not
    /// exist or has no room for it.
    /// </summary>
    public UserTable? WithIdentity(IdentityRecord seen)
    {
        if (FindIssuer(ExternalIdentities.IssuerOf(seen.Name)) is null) return null;
        var next = new UsersState(state) { Revision = state.Revision + 1 };
        return ExternalIdentities.TryRecord(next, seen) ? new UserTable(next) : null;
    }

    /// <summary>
    /// Returns the next revision of the table, in which the user's console sessions have ended. Returns null if no user
    /// or identity has the id. Ids are never reused, so the sign-outs of deleted users are dropped.
    /// </summary>
    public UserTable? WithSignOut(uint userId)
    {
        HashSet<uint> existing = [.. _usersById.Keys, .. state.Identities.Select(identity => identity.Id)];
        if (!existing.Contains(userId)) return null;

        var next = new UsersState(state) { Revision = state.Revision + 1 };
        next.SignOuts.Clear();
        next.SignOuts.AddRange(state.SignOuts.Where(old => old.UserId != userId && existing.Contains(old.UserId)));
        next.SignOuts.Add(new SignOutRecord { UserId = userId, Revision = next.Revision });
        return new UserTable(next);
    }

    /// <summary>Returns the next revision of the table, with the change applied.</summary>
    public UserTable After(ChangeUsers change)
    {
        var next = new UsersState
        {
            Revision = state.Revision + 1, LastUserId = state.LastUserId,
            EtcdAuth = { state.EtcdAuth }, EtcdRevision = state.EtcdRevision, Revocations = state.Revocations,
            SignOuts = { state.SignOuts },
            TokenKey = IsEmpty ? change.TokenKey : state.TokenKey,
            ChangeIds = { state.ChangeIds.Append(change.ChangeId).TakeLast(ChangeIdsKept) },
        };
        var users = new SortedDictionary<string, UserRecord>(_users, StringComparer.Ordinal);
        var roles = new SortedDictionary<string, RoleRecord>(_roles, StringComparer.Ordinal);
        foreach (var name in change.DeletedUsers) users.Remove(name);
        foreach (var name in change.DeletedRoles) roles.Remove(name);
        foreach (var role in change.Roles) roles[role.Name] = role;
        foreach (var user in change.Users)
            users[user.Name] = new UserRecord(user) { Id = FindUser(user.Name)?.Id ?? ++next.LastUserId };
        next.Users.AddRange(users.Values);
        next.Roles.AddRange(roles.Values);
        next.Issuers.AddRange(change.Issuers
            .Concat(state.Issuers.ExceptBy(change.DeletedIssuers, issuer => issuer.Name))
            .DistinctBy(issuer => issuer.Name).OrderBy(issuer => issuer.Name, StringComparer.Ordinal));
        next.Identities.AddRange(ExternalIdentities.Surviving(state, next.Issuers));
        return new UserTable(next);
    }
}
