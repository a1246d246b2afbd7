using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Users;

/// <summary>
/// Manages the roles for role-based access control (RBAC). The required permission, the errors and the propagation
/// times are those of <see cref="KvUsers"/>.
/// </summary>
public sealed class KvRoles : IKvRoles
{
    private readonly UserCalls _calls;

    internal KvRoles(KvClient client) => _calls = new UserCalls(client);

    /// <summary>Adds a role without permissions. Role names follow the rules for user names.</summary>
    public Task AddAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("role.add",
            (users, options) => users.AddRoleAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>Deletes a role and removes it from its users.</summary>
    public Task DeleteAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("role.delete",
            (users, options) => users.DeleteRoleAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>Grants a permission on keys to a role.</summary>
    public Task GrantAsync(string name, KvPermission permission, CancellationToken cancellationToken = default) =>
        GrantAsync(RoleWith(name, permission), cancellationToken);

    /// <summary>Grants administrative permissions to a role.</summary>
    public Task GrantAsync(string name, KvAdmin admin, CancellationToken cancellationToken = default) =>
        GrantAsync(new Role { Name = name, Admin = (uint)admin }, cancellationToken);

    /// <summary>
    /// Revokes a permission on keys from a role. The interval must be exactly the one that was granted.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">The role does not have that permission.</exception>
    public Task RevokeAsync(string name, KvPermission permission, CancellationToken cancellationToken = default) =>
        RevokeAsync(RoleWith(name, permission), cancellationToken);

    /// <summary>Revokes administrative permissions from a role.</summary>
    /// <exception cref="KvPreconditionFailedException">The role does not have that permission.</exception>
    public Task RevokeAsync(string name, KvAdmin admin, CancellationToken cancellationToken = default) =>
        RevokeAsync(new Role { Name = name, Admin = (uint)admin }, cancellationToken);

    /// <summary>Lists all roles: first <c>admin</c>, then the others ordered by name.</summary>
    public async Task<IReadOnlyList<KvRole>> ListAsync(CancellationToken cancellationToken = default) =>
        [.. (await _calls.ListAsync("role.list", cancellationToken).ConfigureAwait(false)).Roles.Select(
            role => new KvRole(role.Name, [.. role.Permissions.Select(PermissionOf)], (KvAdmin)role.Admin))];

    private Task GrantAsync(Role role, CancellationToken cancellationToken) =>
        _calls.ChangeAsync("role.grant", (users, options) => users.GrantRightsAsync(role, options), cancellationToken);

    private Task RevokeAsync(Role role, CancellationToken cancellationToken) =>
        _calls.ChangeAsync("role.revoke", (users, options) => users.RevokeRightsAsync(role, options),
            cancellationToken);

    private static KvPermission PermissionOf(Permission given) =>
        new((KvAccess)given.Rights, new KvRange(given.Start.Memory, given.End.Memory), given.Keyspace);

    private static Role RoleWith(string name, KvPermission permission)
    {
        ArgumentNullException.ThrowIfNull(permission);
        var given = new Permission
        {
            Keyspace = permission.Keyspace, Rights = (uint)permission.Access,
            Start = ByteString.CopyFrom(permission.Keys.Start.Span),
            End = ByteString.CopyFrom(permission.Keys.End.Span),
        };
        return new Role { Name = name, Permissions = { given } };
    }
}
