using System.Security.Cryptography;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Accounts;

/// <summary>Converts the users and roles of an etcd keyspace for export and import.</summary>
internal static class EtcdAuthConverter
{
    public static EtcdAuthRecord Of(EtcdAuth auth) => new()
    {
        Keyspace = auth.Keyspace, Enabled = auth.Enabled, Revision = auth.Revision,
        Users =
        {
            auth.Users.Select(user => new EtcdUserRecord
            {
                Name = user.Name, PasswordHash = user.PasswordHash, NoPassword = user.NoPassword,
                Roles = { user.Roles },
            }),
        },
        Roles =
        {
            auth.Roles.Select(role => new EtcdRoleRecord
            {
                Name = role.Name,
                Permissions =
                {
                    role.Permissions.Select(each =>
                        new EtcdPermissionRecord { Type = each.Type, Key = each.Key, RangeEnd = each.RangeEnd }),
                },
            }),
        },
    };

    /// <summary>
    /// Returns a copy without the token key, the keyspace id, the user ids and the password stamps, all of which are
    /// specific to this cluster.
    /// </summary>
    public static EtcdAuthRecord Exported(EtcdAuthRecord auth)
    {
        var copy = new EtcdAuthRecord(auth) { KeyspaceId = 0, TokenKey = ByteString.Empty };
        foreach (var user in copy.Users) (user.Id, user.Stamp) = (0, 0);
        return copy;
    }

    /// <summary>
    /// Assigns ids to new users and stamps to new passwords, and sorts the record. An existing user keeps its id, and
    /// therefore its leases.
    /// </summary>
    public static void Complete(EtcdAuthRecord auth, EtcdAuthRecord before)
    {
        var ids = before.Users.ToDictionary(user => user.Name, user => user.Id);
        var used = ids.Values.ToHashSet();
        foreach (var user in auth.Users)
        {
            user.Id = ids.GetValueOrDefault(user.Name);
            while (user.Id == 0)
                if (((uint)RandomNumber() | 1u << 31) is var id && used.Add(id)) user.Id = id;
            if (user.Stamp == 0) user.Stamp = RandomNumber();
            Sort(user.Roles, role => role);
        }
        Sort(auth.Users, user => user.Name);
        Sort(auth.Roles, role => role.Name);
        foreach (var role in auth.Roles) Sort(role.Permissions, each => Convert.ToHexString(each.Key.Span));
    }

    private static ulong RandomNumber() => BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    private static void Sort<T>(IList<T> items, Func<T, string> key)
    {
        var sorted = items.OrderBy(key, StringComparer.Ordinal).ToList();
        for (var i = 0; i < sorted.Count; i++) items[i] = sorted[i];
    }
}
