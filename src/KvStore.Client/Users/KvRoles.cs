using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Users;

/// <summary>The roles of a cluster. Rights, errors and times are as in <see cref="KvUsers"/>.</summary>
public sealed class KvRoles : IKvRoles
{
    private readonly UserCalls _calls;

    internal KvRoles(KvClient client) => _calls = new UserCalls(client);

    /// <summary>Adds a role that gives nothing yet. Its name is made as a user's.</summary>
    public Task AddAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("role.add",
            (users, options) => users.AddRoleAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>Deletes a role; its users lose it.</summary>
    public Task DeleteAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("role.delete",
            (users, options) => users.DeleteRoleAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>Adds a right on keys to a role.</summary>
    public Task GrantAsync(string name, KvPermission permission, CancellationToken cancellationToken = default) =>
        GrantAsync(RoleWith(name, permission), cancellationToken);

    /// <summary>Adds rights of administration to a role.</summary>
    public Task GrantAsync(string name, KvAdmin admin, CancellationToken cancellationToken = default) =>
        GrantAsync(new Role { Name = name, Admin = (uint)admin }, cancellationToken);

    /// <summary>Takes a right on keys from a role. The keys are named as they were granted, not in part.</summary>
    /// <exception cref="KvPreconditionFailedException">The role was not granted that.</exception>
    public Task RevokeAsync(string name, KvPermission permission, CancellationToken cancellationToken = default) =>
        RevokeAsync(RoleWith(name, permission), cancellationToken);

    /// <summary>Takes rights of administration from a role.</summary>
    /// <exception cref="KvPreconditionFailedException">The role was not granted that.</exception>
    public Task RevokeAsync(string name, KvAdmin admin, CancellationToken cancellationToken = default) =>
        RevokeAsync(new Role { Name = name, Admin = (uint)admin }, cancellationToken);

    /// <summary>All roles: <c>admin</c>, then the others in order of their names.</summary>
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
