using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Calls;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Issuers;
using KvStore.Server.Requests;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Users;

namespace KvStore.Server.UserManagement;

/// <summary>
/// Implements kvstore.v1.Users. Calls are never forwarded, so a password never leaves the node that received it.
/// </summary>
internal sealed class UsersService(KvNode node, AccessGate gate, UserChanges changes, Passwords passwords,
    PasswordAuthenticator signIns, Tokens tokens, EtcdAccounts etcd, CertificateRevocations revocations)
{
    public async Task<SignInResponse> SignIn(SignInRequest request, RequestContext context)
    {
        var user = await signIns.CheckAsync(context.Request, context.Caller, request.Name,
            request.Password).ConfigureAwait(false);
        return new SignInResponse
        {
            Token = tokens.Make(user.Name, user.Stamp, gate.LastUsers),
            TtlMs = (ulong)Tokens.Lifetime.TotalMilliseconds,
        };
    }

    public Task<WhoAmIResponse> WhoAmI(WhoAmIRequest request, RequestContext context) =>
        ReadAsync(context, users => new WhoAmIResponse
        {
            User = Authorizer.PermissionsOf(users, context.Caller) is { } rights ? ToProto(rights.User) : null,
        });

    public Task<ListUsersResponse> List(ListUsersRequest request, RequestContext context) =>
        ReadAsync(context, users => new ListUsersResponse
        {
            Users = { users.State.Users.Select(ToProto) },
            Roles = { users.State.Roles.Prepend(UserTable.Admin).Select(ToProto) },
            Issuers = { users.State.Issuers.Select(IssuerMessages.ToProto) },
            RevokedKeys =
            {
                users.Revocations.Keys.Select(key => new RevokedKey
                {
                    KeyHash = key.KeyHash, Name = key.Name, IsNode = key.IsNode, IsCopy = key.IsCopy,
                }),
            },
        });

    public Task<ExportedUsers> Export(ExportUsersRequest request, RequestContext context) =>
        ReadAsync(context, users => request.DigestsOnly ? new() { Digests = { UserDigests.Of(users) } }
            : new ExportedUsers { Content = Exported(users).ToByteString() });

    /// <summary>Returns the part of the users' state that a backup saves.</summary>
    internal static UsersState Exported(UserTable users) => new()
    {
        Users = { users.State.Users }, Roles = { users.State.Roles }, Issuers = { users.State.Issuers },
        Revocations = users.Revocations.Keys.Count > 0 ? new() { Keys = { users.Revocations.Keys } } : null,
        EtcdAuth = { users.State.EtcdAuth.Select(EtcdAuthConverter.Exported) },
    };

    /// <summary>
    /// Imports users and roles. The cluster's users come last, because importing them may lock the caller out, and
    /// would give their permissions to certificates that are not revoked yet.
    /// </summary>
    public async Task<UsersChanged> Import(ExportedUsers request, RequestContext context)
    {
        var saved = Saved(request);
        var revoked = saved.Revocations?.Keys ?? [];
        var hasEffect = revoked.Count > 0 && await revocations.AddAsync(revoked, context).ConfigureAwait(false);
        if (request.Replaces)
            hasEffect |= await revocations.KeepCopiesAsync(revoked, context).AfterEffect(hasEffect)
                .ConfigureAwait(false);
        foreach (var auth in saved.EtcdAuth)
            hasEffect |= await etcd.ImportIfExistsAsync(auth, context).AfterEffect(hasEffect).ConfigureAwait(false);
        if (request.Content.IsEmpty
            || saved is { Users.Count: 0 } and ({ EtcdAuth.Count: > 0 } or { Revocations: not null }))
            return new UsersChanged();
        return await ChangeAsync(context, edits => request.Replaces
            ? edits.Replace(saved, gate.UserIdOf(context.Caller))
            : edits.Import(saved, gate.UserIdOf(context.Caller)))
            .AfterEffect(hasEffect).ConfigureAwait(false);
    }

    public async Task<UsersChanged> ImportEtcdAuth(EtcdAuth request, RequestContext context)
    {
        var auth = EtcdAuthConverter.Of(request);
        await etcd.RequireAccessAfterAsync(auth, context).ConfigureAwait(false);
        await etcd.ImportAsync(auth, context).ConfigureAwait(false);
        return new UsersChanged();
    }

    public async Task<UsersChanged> Initialize(AddUserRequest request, RequestContext context)
    {
        var user = await RecordAsync(request, context).ConfigureAwait(false);
        return await ChangeAsync(context, edits => changes.ForThisSite(edits.Initialize(user))).ConfigureAwait(false);
    }

    public async Task<UsersChanged> AddUser(AddUserRequest request, RequestContext context)
    {
        var user = await RecordAsync(request, context).ConfigureAwait(false);
        return await ChangeAsync(context, edits => edits.AddUser(user)).ConfigureAwait(false);
    }

    public async Task<UsersChanged> SetPassword(SetPasswordRequest request, RequestContext context)
    {
        var hash = request.HasPassword ? await HashAsync(request.Password, context).ConfigureAwait(false) : null;
        return await ChangeAsync(context, edits => edits.SetPassword(request.Name, hash),
            AccessRequestBuilder.ScopeOf(request, context.Caller)).ConfigureAwait(false);
    }

    public Task<UsersChanged> DeleteUser(NameRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.DeleteUser(request.Name));

    public Task<UsersChanged> GrantRole(UserRoleRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.GrantRole(request.User, request.Role));

    public Task<UsersChanged> RevokeRole(UserRoleRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.RevokeRole(request.User, request.Role));

    public Task<UsersChanged> AddRole(NameRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.AddRole(request.Name));

    public Task<UsersChanged> DeleteRole(NameRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.DeleteRole(request.Name));

    public Task<UsersChanged> GrantRights(Role request, RequestContext context) =>
        ChangeAsync(context, edits => edits.GrantRights(RequireKeyspaces(RecordOf(request))));

    public Task<UsersChanged> RevokeRights(Role request, RequestContext context) =>
        ChangeAsync(context, edits => edits.RevokeRights(RecordOf(request)));

    public async Task<UsersChanged> TrustIssuer(Issuer request, RequestContext context)
    {
        var issuer = await WithKeysAsync(IssuerMessages.RecordOf(request), context).ConfigureAwait(false);
        return await EnforceAsync(context, () => changes.TrustAsync(issuer, context)).ConfigureAwait(false);
    }

    public Task<UsersChanged> RemoveIssuer(NameRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.RemoveIssuer(request.Name));

    public Task<UsersChanged> AddIssuerRule(IssuerRuleRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.AddRule(request.Issuer, IssuerMessages.RecordOf(request.Rule)));

    public Task<UsersChanged> RemoveIssuerRule(IssuerRuleRequest request, RequestContext context) =>
        ChangeAsync(context, edits => edits.RemoveRule(request.Issuer, IssuerMessages.RecordOf(request.Rule)));

    public Task<UsersChanged> RevokeCertificate(RevocationRequest request, RequestContext context) =>
        EnforceAsync(context, () => revocations.AddAsync([CertificateRevocations.RecordOf(request)], context));

    public Task<UsersChanged> UnrevokeCertificate(RevocationRequest request, RequestContext context) =>
        EnforceAsync(context, () => revocations.RemoveAsync(CertificateRevocations.RecordOf(request), context));

    private async Task<IssuerRecord> WithKeysAsync(IssuerRecord issuer, RequestContext context)
    {
        // Without users, the change is refused later, and the node must not contact a server for just any caller.
        if (issuer.Keys.Count > 0
            || await gate.ConfirmModeAsync(context.CancellationToken).ConfigureAwait(false) != SecurityMode.Users)
            return issuer;
        try
        {
            // Give up before the call's deadline, so that the caller learns the cause.
            return await KeyDiscovery.FetchAsync(issuer, CallTimeLimit.Left(context) * 0.8, context.CancellationToken)
                .ConfigureAwait(false);
        }
        catch (IOException e)
        {
            throw UserRules.Impossible($"the keys of the issuer {issuer.Name} cannot be fetched: {e.Message}");
        }
    }

    private Task<UsersChanged> ChangeAsync(RequestContext context, Func<UserEdits, ChangeUsers> edit,
        Scope scope = Scope.Users) => EnforceAsync(context, () => changes.MakeAsync(context, scope, edit));

    private async Task<UsersChanged> EnforceAsync(RequestContext context, Func<Task> change)
    {
        await change().ConfigureAwait(false);
        // Refresh the cached user table, so that this node enforces the change by the time it responds.
        await gate.RefreshAsync(context.CancellationToken).ConfigureAwait(false);
        return new UsersChanged();
    }

    private async Task<T> ReadAsync<T>(RequestContext context, Func<UserTable, T> read) =>
        read(await node.Users.ReadAsync(context.CancellationToken).ConfigureAwait(false));

    private Task<PasswordRecord> HashAsync(string password, RequestContext context) =>
        passwords.HashAsync(password, context.CancellationToken);

    private async Task<UserRecord> RecordAsync(AddUserRequest request, RequestContext context) => new()
    {
        Name = request.Name, Roles = { request.Roles },
        Password = request.HasPassword ? await HashAsync(request.Password, context).ConfigureAwait(false) : null,
    };

    /// <summary>
    /// Throws if a permission names a keyspace that does not exist. Only grants are checked, so that a permission can
    /// still be revoked after its keyspace has been dropped.
    /// </summary>
    private RoleRecord RequireKeyspaces(RoleRecord role) =>
        role.Permissions.Select(each => each.Keyspace)
            .FirstOrDefault(name => name != UserTable.AllKeyspaces && node.Map?.FindKeyspace(name) is null)
            is { } missing ? throw UserRules.UnknownKeyspace(missing) : role;

    private static RoleRecord RecordOf(Role role)
    {
        if (role is { Admin: 0, Permissions.Count: 0 })
            throw UserRules.Invalid("the request must contain at least one permission");
        var record = new RoleRecord { Name = role.Name, Admin = role.Admin };
        foreach (var each in role.Permissions)
        {
            var keyspace = RangeResolver.OrDefault(each.Keyspace);
            record.Permissions.Add(
                new PermissionRecord { Keyspace = keyspace, Start = each.Start, End = each.End, Rights = each.Rights });
        }
        UserRules.Check(record);
        return record;
    }

    private static UsersState Saved(ExportedUsers exported)
    {
        try
        {
            var saved = UsersState.Parser.WithDiscardUnknownFields(true).ParseFrom(exported.Content);
            // These flags describe the cluster that exported the records.
            foreach (var issuer in saved.Issuers) issuer.IsLocal = false;
            foreach (var key in saved.Revocations?.Keys ?? []) key.IsCopy = false;
            return saved;
        }
        catch (InvalidProtocolBufferException)
        {
            throw UserRules.Invalid("content: the data was not produced by Users.Export");
        }
    }

    private static User ToProto(UserRecord user) =>
        new() { Name = user.Name, Roles = { user.Roles }, HasPassword = user.Password is not null };

    private static Role ToProto(RoleRecord role) => new()
    {
        Name = role.Name, Admin = role.Admin,
        Permissions =
        {
            role.Permissions.Select(each =>
                new Permission { Keyspace = each.Keyspace, Start = each.Start, End = each.End, Rights = each.Rights }),
        },
    };
}
