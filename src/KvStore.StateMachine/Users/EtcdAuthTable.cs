using System.Collections.Concurrent;
using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Users;

/// <summary>The users and roles of one etcd keyspace. The table and its record are immutable.</summary>
internal sealed class EtcdAuthTable(EtcdAuthRecord record)
{
    /// <summary>The name of etcd's administrator, and of the role that has every permission in the keyspace.</summary>
    public const string Root = "root";

    private readonly Dictionary<string, EtcdUserRecord> _users = record.Users.ToDictionary(user => user.Name);
    private readonly ConcurrentDictionary<string, UserPermissions> _rights = [];

    public EtcdAuthRecord Record => record;

    public EtcdUserRecord? FindUser(string name) => _users.GetValueOrDefault(name);

    /// <summary>
    /// Returns the user's permissions. They cover only this keyspace, and include no administrative permission.
    /// </summary>
    public UserPermissions RightsOf(EtcdUserRecord user) =>
        _rights.GetOrAdd(user.Name, static (_, given) => given.Table.Derive(given.User), (Table: this, User: user));

    /// <summary>Whether the permission covers at least one key.</summary>
    public static bool HasKeys(EtcdPermissionRecord permission) => permission.RangeEnd.Span switch
    {
        [] => !permission.Key.IsEmpty,
        [0] => true,
        var end => permission.Key.Span.SequenceCompareTo(end) < 0,
    };

    private UserPermissions Derive(EtcdUserRecord user)
    {
        var all = new RoleRecord();
        if (user.Roles.Contains(Root))
            all.Permissions.Add(
                new PermissionRecord { Keyspace = record.Keyspace, Rights = (uint)KeyPermissions.ReadWrite });
        all.Permissions.AddRange(record.Roles.Where(role => user.Roles.Contains(role.Name))
            .SelectMany(role => role.Permissions).Where(HasKeys).Select(ToNative));
        return new UserPermissions(new UserRecord { Name = user.Name, Id = user.Id }, [all]);
    }

    private PermissionRecord ToNative(EtcdPermissionRecord permission) => new()
    {
        Keyspace = record.Keyspace,
        Rights = (uint)(permission.Type switch { 0 => KeyPermissions.Read, 1 => KeyPermissions.Write, _ =>
            KeyPermissions.ReadWrite }),
        // No key is empty, so an interval from the zero byte starts at the beginning of the keyspace.
        Start = permission.Key.Span is [0] ? ByteString.Empty : permission.Key,
        End = permission.RangeEnd.Span switch
        {
            [] => ByteString.CopyFrom([.. permission.Key.Span, 0]),
            [0] => ByteString.Empty,
            _ => permission.RangeEnd,
        },
    };
}
