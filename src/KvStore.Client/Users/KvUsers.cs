using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Users;

/// <summary>
/// The users of a cluster. Calls need <see cref="KvAdmin.Users"/> unless they say otherwise. A change is made once,
/// however often it had to be sent. What is given counts at once, what is taken within 5 s. An unknown user or role is
/// a <see cref="KvNotFoundException"/>; a name that is taken, or the loss of the last administrator, a
/// <see cref="KvPreconditionFailedException"/>.
/// </summary>
public sealed class KvUsers : IKvUsers
{
    private readonly KvClient _client;
    private readonly UserCalls _calls;

    internal KvUsers(KvClient client) => (_client, _calls) = (client, new UserCalls(client));

    /// <summary>Makes the first user, with the role <c>admin</c>. From then on the cluster serves users only.</summary>
    /// <inheritdoc cref="AddAsync"/>
    /// <exception cref="KvPreconditionFailedException">There are users, or a node does not require TLS.</exception>
    public Task InitializeAsync(string name, string? password = null, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.init",
            (users, options) => users.InitializeAsync(Request(name, password, []), options), cancellationToken);

    /// <summary>Adds a user.</summary>
    /// <param name="name">1 to 128 of letters, digits and <c>. _ - @</c>.</param>
    /// <param name="password">8 to 1,024 characters; null: the user signs in by certificate alone.</param>
    /// <param name="roles">Null: none.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    public Task AddAsync(string name, string? password = null, IEnumerable<string>? roles = null,
        CancellationToken cancellationToken = default)
    {
        var request = Request(name, password, roles ?? []);
        return _calls.ChangeAsync("user.add", (users, options) => users.AddUserAsync(request, options),
            cancellationToken);
    }

    /// <summary>Deletes a user, whose running calls end.</summary>
    public Task DeleteAsync(string name, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.delete",
            (users, options) => users.DeleteUserAsync(new NameRequest { Name = name }, options), cancellationToken);

    /// <summary>
    /// Sets a password, or with null takes it away. Who has signed in by the old one is signed out. A client that has
    /// signed in by password may set its own without any right, and goes on with the new one.
    /// </summary>
    public async Task SetPasswordAsync(string name, string? password, CancellationToken cancellationToken = default)
    {
        var request = new SetPasswordRequest { Name = name };
        if (password is not null) request.Password = password;
        await _calls.ChangeAsync("user.password", (users, options) => users.SetPasswordAsync(request, options),
            cancellationToken).ConfigureAwait(false);
        if (password is not null) _client.Account?.PasswordSet(name, password);
    }

    /// <summary>Gives a user a role.</summary>
    public Task GrantAsync(string name, string role, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.grant",
            (users, options) => users.GrantRoleAsync(new UserRoleRequest { User = name, Role = role }, options),
            cancellationToken);

    /// <summary>Takes a role from a user who has it.</summary>
    public Task RevokeAsync(string name, string role, CancellationToken cancellationToken = default) =>
        _calls.ChangeAsync("user.revoke",
            (users, options) => users.RevokeRoleAsync(new UserRoleRequest { User = name, Role = role }, options),
            cancellationToken);

    /// <summary>All users, in order of their names.</summary>
    public async Task<IReadOnlyList<KvUser>> ListAsync(CancellationToken cancellationToken = default) =>
        [.. (await _calls.ListAsync("user.list", cancellationToken).ConfigureAwait(false)).Users.Select(UserOf)];

    /// <summary>
    /// Who this client is; it needs no right. Null: the cluster has no users, or the client shows a node's certificate.
    /// </summary>
    public async Task<KvUser?> WhoAmIAsync(CancellationToken cancellationToken = default)
    {
        var answer = await _calls.CallAsync("user.whoami",
            (users, options) => users.WhoAmIAsync(new WhoAmIRequest(), options), cancellationToken)
            .ConfigureAwait(false);
        return answer.User is { } user ? UserOf(user) : null;
    }

    /// <summary>
    /// All users and roles with the hashes of passwords, for <see cref="ImportAsync"/>; empty when there are none.
    /// Needs <see cref="KvAdmin.Backups"/>.
    /// </summary>
    public async Task<byte[]> ExportAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            var exported = await _calls.CallAsync("user.export",
                (users, options) => users.ExportAsync(new ExportUsersRequest(), options), cancellationToken)
                .ConfigureAwait(false);
            return exported.Content.ToByteArray();
        }
        catch (KvException e) when (e.InnerException is RpcException { StatusCode: StatusCode.Unimplemented })
        {
            // A cluster with a node of a release without users has none.
            return [];
        }
    }

    /// <summary>
    /// Takes in what <see cref="ExportAsync"/> gave. Users and roles of the same names are replaced, but for the
    /// caller; others stay. A cluster without users is closed by it, as by <see cref="InitializeAsync"/>.
    /// </summary>
    public Task ImportAsync(ReadOnlyMemory<byte> exported, CancellationToken cancellationToken = default)
    {
        var request = new ExportedUsers { Content = ByteString.CopyFrom(exported.Span) };
        return _calls.ChangeAsync("user.import", (users, options) => users.ImportAsync(request, options),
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
