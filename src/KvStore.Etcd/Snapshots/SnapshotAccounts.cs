using Google.Protobuf;
using Native = KvStore.Protocol.V1;

namespace KvStore.Etcd.Snapshots;

/// <summary>The state of etcd's Auth service in a snapshot.</summary>
/// <param name="IsEnabled">Whether authentication is enabled.</param>
/// <param name="Revision">etcd's <c>authRevision</c>.</param>
/// <param name="Users">The users in any order.</param>
/// <param name="Roles">The roles in any order.</param>
internal sealed record SnapshotAccounts(bool IsEnabled, ulong Revision, IReadOnlyList<StoredUser> Users,
    IReadOnlyList<StoredRole> Roles)
{
    public static readonly SnapshotAccounts None = new(IsEnabled: false, Revision: 1, [], []);

    public bool IsEmpty => Users.Count + Roles.Count == 0;

    /// <summary>Returns the serialized request that imports the users and roles into a keyspace.</summary>
    public byte[] ToImport(string keyspace) => new Native.EtcdAuth
    {
        Keyspace = keyspace, Enabled = IsEnabled, Revision = Revision,
        Users =
        {
            Users.Select(user => new Native.EtcdUser
            {
                Name = user.Name, PasswordHash = user.PasswordHash, NoPassword = user.Options is { NoPassword: true },
                Roles = { user.Roles },
            }),
        },
        Roles =
        {
            Roles.Select(role => new Native.EtcdRole
            {
                Name = role.Name,
                Permissions =
                {
                    role.Permissions.Select(each => new Native.EtcdPermission
                    {
                        Type = (uint)each.PermType, Key = each.Key, RangeEnd = each.RangeEnd,
                    }),
                },
            }),
        },
    }.ToByteArray();
}
