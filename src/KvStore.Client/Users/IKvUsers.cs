namespace KvStore.Client.Users;

/// <summary>The interface of <see cref="KvUsers"/>.</summary>
public interface IKvUsers
{
    /// <inheritdoc cref="KvUsers.InitializeAsync"/>
    Task InitializeAsync(string name, string? password = null, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.AddAsync"/>
    Task AddAsync(string name, string? password = null, IEnumerable<string>? roles = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.DeleteAsync"/>
    Task DeleteAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.SetPasswordAsync"/>
    Task SetPasswordAsync(string name, string? password, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.GrantAsync"/>
    Task GrantAsync(string name, string role, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.RevokeAsync"/>
    Task RevokeAsync(string name, string role, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.ListAsync"/>
    Task<IReadOnlyList<KvUser>> ListAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.WhoAmIAsync"/>
    Task<KvUser?> WhoAmIAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.ExportAsync"/>
    Task<byte[]> ExportAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvUsers.ImportAsync"/>
    Task ImportAsync(ReadOnlyMemory<byte> exported, CancellationToken cancellationToken = default);
}
