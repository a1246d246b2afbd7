using Google.Protobuf;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;
using static KvStore.StateMachine.Users.EtcdAuthTable;

namespace KvStore.Server.Etcd.Authentication;

/// <summary>Applies the requests of the Auth service to a keyspace's record, with etcd's rules and errors.</summary>
internal sealed class EtcdAuthEdits(EtcdAuthRecord auth)
{
    public EtcdUserRecord UserOf(string name) =>
        auth.Users.FirstOrDefault(user => user.Name == name) ?? throw EtcdError.UserNotFound.ToException();

    public EtcdRoleRecord RoleOf(string name) =>
        auth.Roles.FirstOrDefault(role => role.Name == name) ?? throw EtcdError.RoleNotFound.ToException();

    /// <summary>
    /// Enables authentication. As in etcd, this is the only change that does not advance the auth revision.
    /// </summary>
    public void Enable()
    {
        var root = auth.Users.FirstOrDefault(user => user.Name == Root)
            ?? throw EtcdError.RootUserMissing.ToException();
        Require(root.Roles.Contains(Root), EtcdError.RootRoleMissing);
        auth.Enabled = true;
    }

    public void Disable()
    {
        if (auth.Enabled) auth.Revision++;
        auth.Enabled = false;
    }

    /// <param name="hash">Null for a user without a password.</param>
    public void AddUser(string name, string? hash)
    {
        Require(name.Length > 0, EtcdError.UserNameEmpty);
        Require(auth.Users.All(user => user.Name != name), EtcdError.UserExists);
        auth.Users.Add(new EtcdUserRecord { Name = name, PasswordHash = hash ?? "", NoPassword = hash is null });
        auth.Revision++;
    }

    public void DeleteUser(string name)
    {
        Require(!auth.Enabled || name != Root, EtcdError.InvalidAuthManagement);
        auth.Users.Remove(UserOf(name));
        auth.Revision++;
    }

    public void SetPassword(string name, string hash)
    {
        var user = UserOf(name);
        (user.PasswordHash, user.Stamp) = (user.NoPassword ? "" : hash, 0);
        auth.Revision++;
    }

    /// <summary>Grants a role to a user. The role root can be granted even if it has not been created.</summary>
    public void GrantRole(string name, string role)
    {
        var user = UserOf(name);
        if (role != Root) RoleOf(role);
        if (user.Roles.Contains(role)) return;
        user.Roles.Add(role);
        auth.Revision++;
    }

    public void RevokeRole(string name, string role)
    {
        Require(!auth.Enabled || name != Root || role != Root, EtcdError.InvalidAuthManagement);
        Require(UserOf(name).Roles.Remove(role), EtcdError.RoleNotGranted);
        auth.Revision++;
    }

    public void AddRole(string name)
    {
        Require(name.Length > 0, EtcdError.RoleNameEmpty);
        Require(auth.Roles.All(role => role.Name != name), EtcdError.RoleExists);
        auth.Roles.Add(new EtcdRoleRecord { Name = name });
        auth.Revision++;
    }

    public void DeleteRole(string name)
    {
        Require(!auth.Enabled || name != Root, EtcdError.InvalidAuthManagement);
        auth.Roles.Remove(RoleOf(name));
        foreach (var user in auth.Users)
            while (user.Roles.Contains(name)) user.Roles.Remove(name);
        auth.Revision++;
    }

    /// <summary>Grants a permission to a role, replacing any existing permission on the same keys.</summary>
    public void Grant(string name, Permission? permission)
    {
        Require(permission is not null, EtcdError.PermissionNotGiven);
        var given = new EtcdPermissionRecord
        {
            Type = (uint)permission!.PermType, Key = permission.Key, RangeEnd = permission.RangeEnd,
        };
        Require(EtcdAuthTable.HasKeys(given), EtcdError.InvalidAuthManagement);
        var role = RoleOf(name);
        Remove(role, given.Key, given.RangeEnd);
        role.Permissions.Add(given);
        auth.Revision++;
    }

    public void Revoke(string name, ByteString key, ByteString rangeEnd)
    {
        Require(Remove(RoleOf(name), key, rangeEnd), EtcdError.PermissionNotGranted);
        auth.Revision++;
    }

    private static bool Remove(EtcdRoleRecord role, ByteString key, ByteString rangeEnd)
    {
        var same = role.Permissions.Where(each => each.Key == key && each.RangeEnd == rangeEnd).ToList();
        foreach (var each in same) role.Permissions.Remove(each);
        return same.Count > 0;
    }

    private static void Require(bool condition, EtcdError error)
    {
        if (!condition) throw error.ToException();
    }
}
