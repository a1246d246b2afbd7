using Google.Protobuf;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Requests;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Etcd.Authentication;

/// <summary>
/// Implements etcdserverpb.Auth for the users and roles of the called keyspace. The cluster's users can sign in here,
/// but only kvctl manages them. No call is relayed, because every node has a replica of the meta group.
/// </summary>
internal sealed class EtcdAuthService(EtcdKeyspaces keyspaces, EtcdHeaders headers, AccessGate gate,
    EtcdAccounts accounts, EtcdPasswords passwords)
{
    public async Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        var (token, caller) =
            await passwords.SignInAsync(keyspace, request.Name, request.Password, context).ConfigureAwait(false);
        return new AuthenticateResponse { Header = headers.Of(keyspace with { Caller = caller }), Token = token };
    }

    public async Task<AuthStatusResponse> AuthStatus(AuthStatusRequest request, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        if (gate.Mode is not (SecurityMode.Open or SecurityMode.Users))
            await accounts.ReadAsync(keyspace.Name, context.CancellationToken).ConfigureAwait(false);
        var users = gate.LastUsers;
        return new AuthStatusResponse
        {
            Header = headers.Of(keyspace), Enabled = !users.IsEmpty || users.Protects(keyspace.Name),
            AuthRevision = headers.MayInspect(keyspace) ? users.EtcdAuthOf(keyspace.Name)?.Record.Revision ?? 1 : 0,
        };
    }

    public async Task<AuthEnableResponse> AuthEnable(AuthEnableRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context, "", edits => edits.Enable()).ConfigureAwait(false),
    };

    public async Task<AuthDisableResponse> AuthDisable(AuthDisableRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context, "", edits => edits.Disable()).ConfigureAwait(false),
    };

    public async Task<AuthUserAddResponse> UserAdd(AuthUserAddRequest request, RequestContext context)
    {
        var keyspace = await AdmitAsync(context, request.Name).ConfigureAwait(false);
        var hash = request.Options is { NoPassword: true } ? null
            : await passwords.HashAsync(request.Password, request.HashedPassword, context).ConfigureAwait(false);
        return new()
        {
            Header = await EditAsync(keyspace, context, edits => edits.AddUser(request.Name, hash))
                .ConfigureAwait(false),
        };
    }

    /// <summary>As in etcd, a request with neither a password nor a hash leaves the user unable to sign in.</summary>
    public async Task<AuthUserChangePasswordResponse> UserChangePassword(
        AuthUserChangePasswordRequest request, RequestContext context)
    {
        var keyspace = await AdmitAsync(context, request.Name).ConfigureAwait(false);
        var hash = request is { Password: "", HashedPassword: "" } ? ""
            : await passwords.HashAsync(request.Password, request.HashedPassword, context).ConfigureAwait(false);
        return new()
        {
            Header = await EditAsync(keyspace, context, edits => edits.SetPassword(request.Name, hash))
                .ConfigureAwait(false),
        };
    }

    public async Task<AuthUserDeleteResponse> UserDelete(AuthUserDeleteRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context, request.Name, edits => edits.DeleteUser(request.Name))
            .ConfigureAwait(false),
    };

    public async Task<AuthUserGrantRoleResponse> UserGrantRole(AuthUserGrantRoleRequest request,
        RequestContext context) => new()
    {
        Header = await ChangeAsync(context, $"{request.User}, role {request.Role}",
            edits => edits.GrantRole(request.User, request.Role)).ConfigureAwait(false),
    };

    public async Task<AuthUserRevokeRoleResponse> UserRevokeRole(AuthUserRevokeRoleRequest request,
        RequestContext context) => new()
    {
        Header = await ChangeAsync(context, $"{request.Name}, role {request.Role}",
            edits => edits.RevokeRole(request.Name, request.Role)).ConfigureAwait(false),
    };

    public async Task<AuthRoleAddResponse> RoleAdd(AuthRoleAddRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context, request.Name, edits => edits.AddRole(request.Name)).ConfigureAwait(false),
    };

    public async Task<AuthRoleDeleteResponse> RoleDelete(AuthRoleDeleteRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context, request.Role, edits => edits.DeleteRole(request.Role))
            .ConfigureAwait(false),
    };

    public async Task<AuthRoleGrantPermissionResponse> RoleGrantPermission(
        AuthRoleGrantPermissionRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context,
            $"{request.Name}, {request.Perm?.PermType} on {request.Perm?.Key.ToStringUtf8()}",
            edits => edits.Grant(request.Name, request.Perm)).ConfigureAwait(false),
    };

    public async Task<AuthRoleRevokePermissionResponse> RoleRevokePermission(
        AuthRoleRevokePermissionRequest request, RequestContext context) => new()
    {
        Header = await ChangeAsync(context, $"{request.Role}, {request.Key.ToStringUtf8()}",
            edits => edits.Revoke(request.Role, request.Key, request.RangeEnd)).ConfigureAwait(false),
    };

    public async Task<AuthUserGetResponse> UserGet(AuthUserGetRequest request, RequestContext context)
    {
        var (header, auth) = await ReadAsync(context, user => user.Name == request.Name).ConfigureAwait(false);
        return new() { Header = header, Roles = { new EtcdAuthEdits(auth).UserOf(request.Name).Roles } };
    }

    public async Task<AuthUserListResponse> UserList(AuthUserListRequest request, RequestContext context)
    {
        var (header, auth) = await ReadAsync(context, static _ => false).ConfigureAwait(false);
        return new() { Header = header, Users = { auth.Users.Select(user => user.Name) } };
    }

    public async Task<AuthRoleGetResponse> RoleGet(AuthRoleGetRequest request, RequestContext context)
    {
        var (header, auth) = await ReadAsync(context, user => user.Roles.Contains(request.Role)).ConfigureAwait(false);
        var role = new EtcdAuthEdits(auth).RoleOf(request.Role);
        IEnumerable<Permission> permissions = role.Name == EtcdAuthTable.Root
            ? [new Permission { PermType = Permission.Types.Type.Readwrite, RangeEnd = ByteString.CopyFrom(0) }]
            : role.Permissions.Select(each => new Permission
            {
                PermType = (Permission.Types.Type)each.Type, Key = each.Key, RangeEnd = each.RangeEnd,
            });
        return new() { Header = header, Perm = { permissions } };
    }

    public async Task<AuthRoleListResponse> RoleList(AuthRoleListRequest request, RequestContext context)
    {
        var (header, auth) = await ReadAsync(context, static _ => false).ConfigureAwait(false);
        return new() { Header = header, Roles = { auth.Roles.Select(role => role.Name) } };
    }

    /// <param name="isOwn">Whether the request is about this user, who then needs no further permission.</param>
    private async Task<(ResponseHeader, EtcdAuthRecord)> ReadAsync(RequestContext context,
        Func<EtcdUserRecord, bool> isOwn)
    {
        // Authorization follows the read, so that it uses a user table that is at least as new as the result.
        var name = keyspaces.Of(context).Name;
        var auth = await accounts.ReadAsync(name, context.CancellationToken).ConfigureAwait(false);
        var scope = EtcdAuthorizer.UserOf(gate.LastUsers, context.Caller) is { } user && isOwn(user)
            ? Scope.User : Scope.Users;
        var keyspace = await AdmitAsync(context, "", scope).ConfigureAwait(false);
        return (headers.Of(keyspace), auth);
    }

    private async Task<ResponseHeader> ChangeAsync(RequestContext context, string subject,
        Action<EtcdAuthEdits> edit) =>
        await EditAsync(await AdmitAsync(context, subject).ConfigureAwait(false), context, edit).ConfigureAwait(false);

    private async Task<ResponseHeader> EditAsync(EtcdKeyspace keyspace, RequestContext context,
        Action<EtcdAuthEdits> edit)
    {
        // Create the header first, because the change may revoke the caller's permission to see the revision.
        var header = headers.Of(keyspace);
        await accounts.ChangeAsync(keyspace.Name, context, auth => edit(new EtcdAuthEdits(auth))).ConfigureAwait(false);
        return header;
    }

    private async Task<EtcdKeyspace> AdmitAsync(RequestContext context, string subject, Scope scope = Scope.Users)
    {
        var keyspace = keyspaces.Of(context);
        // Set the caller's keyspace, which is missing if access control and auditing were both disabled when the call
        // began.
        var caller = keyspace.Caller with { Keyspace = keyspace.Name };
        context.Request.Caller = caller;
        var access = new AccessRequest(context.MethodName, scope)
        {
            AllowsEtcdRoot = scope == Scope.Users,
            Subject = scope == Scope.Users ? $"{keyspace.Name}/{subject}" : "",
        };
        return await gate.DecideAsync(caller, access, context.CancellationToken).ConfigureAwait(false) is { } refusal
            ? throw new NodeException(refusal) : keyspace;
    }
}
