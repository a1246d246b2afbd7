using System.ComponentModel;
using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Users;

/// <summary>
/// <para>
/// Manages the users of a cluster. Calls require <see cref="KvAdmin.Users"/> unless stated otherwise. A change is
/// applied at most once, however often the client retries it. Granted permissions apply immediately, and revocations
/// within 5 s.
/// </para>
/// <para>
/// An unknown user or role causes <see cref="KvNotFoundException"/>. A name that already exists, or the removal of the
/// last administrator, causes <see cref="KvPreconditionFailedException"/>.
/// </para>
/// </summary>
public sealed class KvUsers : IKvUsers
{
    private readonly KvClient _client;
    private readonly UserCalls _calls;

    internal KvUsers(KvClient client)
    {
        (_client, _calls) = (client, new UserCalls(client));
        (Issuers, Revocations) = (new KvIssuers(_calls), new KvRevocations(_calls));
    }

    /// <summary>The identity providers whose tokens the cluster trusts.</summary>
    public KvIssuers Issuers { get; }

    /// <summary>The certificates that the cluster refuses.</summary>
    public KvRevocations Revocations { get; }

    /// <summary>
    /// Creates the first user, with the role <c>admin</c>. From then on, the cluster requires authentication.
    /// </summary>
    /// <inheritdoc cref="AddAsync"/>
    /// <exception cref="KvPreconditionFailedException">The cluster already has users, or a node does not require
    /// TLS.</exception>
    public Task InitializeAsync(string name, string? password = null, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.init",
            (users, options) => users.InitializeAsync(Request(name, password, []), options), cancellationToken);

    /// <summary>Adds a user.</summary>
    /// <param name="name">The user's name: 1 to 128 letters, digits and the characters <c>. _ - @</c>.</param>
    /// <param name="password">A password of 8 to 1,024 characters, or null if the user authenticates only by
    /// certificate.</param>
    /// <param name="roles">The user's roles, or null for none.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    public Task AddAsync(string name, string? password = null, IEnumerable<string>? roles = null,
        CancellationToken cancellationToken = default)
    {
        var request = Request(name, password, roles ?? []);
        return _calls.ChangeAsync("user.add", (users, options) => users.AddUserAsync(request, options),
            cancellationToken);
    }

    /// <summary>Deletes a user and terminates its running calls.</summary>
    public Task DeleteAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.delete",
            (users, options) => users.DeleteUserAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>
    /// Sets a user's password, or removes it if the password is null. Sign-in tokens for the old password become
    /// invalid. A client that signed in with a password can change that password without any permission, and then uses
    /// the new one.
    /// </summary>
    public async Task SetPasswordAsync(string name, string? password, CancellationToken cancellationToken = default)
    {
        var request = new SetPasswordRequest { Name = name };
        if (password is not null) request.Password = password;
        await _calls.ChangeAsync("user.password", (users, options) => users.SetPasswordAsync(request, options),
            cancellationToken).ConfigureAwait(false);
        if (password is not null) _client.Account?.PasswordSet(name, password);
    }

    /// <summary>Grants a role to a user.</summary>
    public Task GrantAsync(string name, string role, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.grant",
            (users, options) => users.GrantRoleAsync(new UserRoleRequest { User = name, Role = role }, options),
            cancellationToken);

    /// <summary>Revokes a role that a user has.</summary>
    public Task RevokeAsync(string name, string role, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.revoke",
            (users, options) => users.RevokeRoleAsync(new UserRoleRequest { User = name, Role = role }, options),
            cancellationToken);

    /// <summary>Lists all users, ordered by name.</summary>
    public async Task<IReadOnlyList<KvUser>> ListAsync(CancellationToken cancellationToken = default) =>
        [.. (await _calls.ListAsync("user.list", cancellationToken).ConfigureAwait(false)).Users.Select(UserOf)];

    /// <summary>
    /// Returns the client's own user, which requires no permission. The result is null if the cluster has no users or
    /// the client presents a node certificate.
    /// </summary>
    public async Task<KvUser?> WhoAmIAsync(CancellationToken cancellationToken = default)
    {
        var answer = await _calls.CallAsync("user.whoami",
            (users, options) => users.WhoAmIAsync(new WhoAmIRequest(), options), cancellationToken)
            .ConfigureAwait(false);
        return answer.User is { } user ? UserOf(user) : null;
    }

    /// <summary>
    /// Exports all users and roles with their password hashes, and all issuers and revocations, for
    /// <see cref="ImportAsync"/>. The result is empty if there are none. The call requires
    /// <see cref="KvAdmin.Backups"/>.
    /// </summary>
    public async Task<byte[]> ExportAsync(CancellationToken cancellationToken = default)
    {
        var exported = await _calls.CallAsync("user.export",
            (users, options) => users.ExportAsync(new ExportUsersRequest(), options), cancellationToken)
            .ConfigureAwait(false);
        return exported.Content.ToByteArray();
    }

    /// <summary>
    /// Imports the result of <see cref="ExportAsync"/>. It replaces users, roles and issuers of the same names, except
    /// for the caller, keeps all others, and adds the revocations. On a cluster without users it enables
    /// authentication, like <see cref="InitializeAsync"/>.
    /// </summary>
    public Task ImportAsync(ReadOnlyMemory<byte> exported, CancellationToken cancellationToken = default)
    {
        var request = new ExportedUsers { Content = ByteString.CopyFrom(exported.Span) };
        return _calls.ImportAsync(request, cancellationToken);
    }

    /// <summary>
    /// Replaces all users and roles of an etcd keyspace, for <c>kvctl etcd restore</c>. The call is idempotent, and
    /// requires <see cref="KvAdmin.Users"/>.
    /// </summary>
    /// <param name="auth">A serialized <c>kvstore.v1.EtcdAuth</c> message.</param>
    /// <param name="cancellationToken">Cancels the call, which may still take effect.</param>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Task ImportEtcdAuthAsync(ReadOnlyMemory<byte> auth, CancellationToken cancellationToken = default)
    {
        var request = EtcdAuth.Parser.ParseFrom(auth.Span);
        return _calls.ImportEtcdAsync((users, options) => users.ImportEtcdAuthAsync(request, options),
            cancellationToken);
    }

    private static AddUserRequest Request(string name, string? password, IEnumerable<string> roles)
    {
        var request = new AddUserRequest { Name = name, Roles = { roles } };
        if (password is not null) request.Password = password;
        return request;
    }

    private static KvUser UserOf(User user) => new(user.Name, [.. user.Roles], user.HasPassword);
}
