namespace KvStore.Client.Users;

/// <summary>The interface of <see cref="KvRoles"/>.</summary>
public interface IKvRoles
{
    /// <inheritdoc cref="KvRoles.AddAsync"/>
    Task AddAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvRoles.DeleteAsync"/>
    Task DeleteAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvRoles.GrantAsync(string, KvPermission, CancellationToken)"/>
    Task GrantAsync(string name, KvPermission permission, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvRoles.GrantAsync(string, KvAdmin, CancellationToken)"/>
    Task GrantAsync(string name, KvAdmin admin, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvRoles.RevokeAsync(string, KvPermission, CancellationToken)"/>
    Task RevokeAsync(string name, KvPermission permission, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvRoles.RevokeAsync(string, KvAdmin, CancellationToken)"/>
    Task RevokeAsync(string name, KvAdmin admin, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvRoles.ListAsync"/>
    Task<IReadOnlyList<KvRole>> ListAsync(CancellationToken cancellationToken = default);
}
