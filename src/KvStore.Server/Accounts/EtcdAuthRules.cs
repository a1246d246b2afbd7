using System.Text;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using static KvStore.Server.Accounts.UserRules;

namespace KvStore.Server.Accounts;

/// <summary>The rules that the users and roles of an etcd keyspace satisfy after every change.</summary>
internal static class EtcdAuthRules
{
    public const int NameBytesMax = 512;
    /// <summary>
    /// The size limits for the users and roles of one keyspace, and of all keyspaces together. They are needed because
    /// every change proposes the keyspace's whole record, and an export returns all records in one message.
    /// </summary>
    private const int KeyspaceBytesMax = 512 << 10, ClusterBytesMax = 2 << 20;

    /// <exception cref="NodeException">The record must not be stored.</exception>
    public static void Check(EtcdAuthRecord auth, UserTable users)
    {
        CheckNames([.. auth.Users.Select(user => user.Name)], "user");
        CheckNames([.. auth.Roles.Select(role => role.Name)], "role");
        foreach (var user in auth.Users)
            if (user.PasswordHash.Length > 0 && !Passwords.UsableBcrypt().IsMatch(user.PasswordHash))
                throw Invalid($"user {user.Name}: the password hash must be a bcrypt hash with a cost from "
                    + $"{BcryptCost.Min} to {BcryptCost.Max}");
        foreach (var role in auth.Roles)
            if (role.Permissions.Any(permission => permission.Type > 2))
                throw Invalid($"role {role.Name}: a permission's type must be read, write or readwrite");
        if (auth.Enabled
            && !auth.Users.Any(user => user.Name == EtcdAuthTable.Root && user.Roles.Contains(EtcdAuthTable.Root)))
            throw Invalid("authentication can be enabled only with a user root that has the role root");
        var bytes = auth.CalculateSize();
        if (bytes > KeyspaceBytesMax)
            throw Impossible($"the keyspace's users and roles would exceed their limit of {KeyspaceBytesMax} bytes");
        if (bytes + users.State.EtcdAuth.Where(other => other.Keyspace != auth.Keyspace)
            .Sum(other => other.CalculateSize()) > ClusterBytesMax)
            throw Impossible(
                $"the users and roles of all etcd keyspaces would exceed their limit of {ClusterBytesMax} bytes");
    }

    private static void CheckNames(List<string> names, string kind)
    {
        if (names.Exists(name => Encoding.UTF8.GetByteCount(name) is 0 or > NameBytesMax))
            throw Invalid($"a {kind} name must have 1 to {NameBytesMax} bytes");
        if (names.Distinct().Count() < names.Count) throw Invalid($"two {kind}s have the same name");
    }
}
