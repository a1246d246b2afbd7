using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Server.Access;
using KvStore.Server.Configuration;
using KvStore.Server.Grpc;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd;

/// <summary>Implements etcdserverpb.Auth. The cluster's users can sign in, but only kvctl manages them.</summary>
internal sealed class EtcdAuthService(EtcdKeyspaces keyspaces, EtcdHeaders headers, AccessGate gate, TlsMode tls,
    LocalServices native) : Auth.AuthBase
{
    public override async Task<AuthenticateResponse> Authenticate(AuthenticateRequest request,
        ServerCallContext context)
    {
        if (!await HasUsersAsync(context).ConfigureAwait(false)) throw EtcdError.AuthenticationNotEnabled.ToException();
        var signIn = native.Unary<Native.SignInRequest, Native.SignInResponse>("kvstore.v1.Users", "SignIn");
        try
        {
            var signedIn =
                await signIn(new() { Name = request.Name, Password = request.Password }, context).ConfigureAwait(false);
            return new AuthenticateResponse { Header = HeaderOf(context), Token = signedIn.Token };
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unauthenticated)
        {
            throw EtcdError.AuthenticationFailed.ToException();
        }
    }

    public override async Task<AuthStatusResponse> AuthStatus(AuthStatusRequest request, ServerCallContext context) =>
        new() { Enabled = await HasUsersAsync(context).ConfigureAwait(false), Header = HeaderOf(context) };

    public override Task<AuthDisableResponse> AuthDisable(AuthDisableRequest request, ServerCallContext context) =>
        throw Unsupported.Because("authentication cannot be turned off; see 'kvctl user list'", context);

    public override Task<AuthEnableResponse> AuthEnable(AuthEnableRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user init", context);

    public override Task<AuthUserAddResponse> UserAdd(AuthUserAddRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user add", context);

    public override Task<AuthUserGetResponse> UserGet(AuthUserGetRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user list", context);

    public override Task<AuthUserListResponse> UserList(AuthUserListRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user list", context);

    public override Task<AuthUserDeleteResponse> UserDelete(AuthUserDeleteRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user delete", context);

    public override Task<AuthUserChangePasswordResponse> UserChangePassword(
        AuthUserChangePasswordRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user password", context);

    public override Task<AuthUserGrantRoleResponse> UserGrantRole(
        AuthUserGrantRoleRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user grant", context);

    public override Task<AuthUserRevokeRoleResponse> UserRevokeRole(
        AuthUserRevokeRoleRequest request, ServerCallContext context) =>
        throw Unsupported.Use("user revoke", context);

    public override Task<AuthRoleAddResponse> RoleAdd(AuthRoleAddRequest request, ServerCallContext context) =>
        throw Unsupported.Use("role add", context);

    public override Task<AuthRoleGetResponse> RoleGet(AuthRoleGetRequest request, ServerCallContext context) =>
        throw Unsupported.Use("role list", context);

    public override Task<AuthRoleListResponse> RoleList(AuthRoleListRequest request, ServerCallContext context) =>
        throw Unsupported.Use("role list", context);

    public override Task<AuthRoleDeleteResponse> RoleDelete(AuthRoleDeleteRequest request, ServerCallContext context) =>
        throw Unsupported.Use("role delete", context);

    public override Task<AuthRoleGrantPermissionResponse> RoleGrantPermission(
        AuthRoleGrantPermissionRequest request, ServerCallContext context) =>
        throw Unsupported.Use("role grant", context);

    public override Task<AuthRoleRevokePermissionResponse> RoleRevokePermission(
        AuthRoleRevokePermissionRequest request, ServerCallContext context) =>
        throw Unsupported.Use("role revoke", context);

    /// <summary>Another node may have added the first user a moment ago, but only if all nodes require TLS.</summary>
    private async Task<bool> HasUsersAsync(ServerCallContext context)
    {
        if (gate.LastUsers.IsEmpty && tls == TlsMode.Required)
            await gate.RefreshAsync(context.CancellationToken).ConfigureAwait(false);
        return !gate.LastUsers.IsEmpty;
    }

    /// <summary>The header has no revision, because the caller may have no permission in the keyspace.</summary>
    private ResponseHeader HeaderOf(ServerCallContext context) => headers.Of(keyspaces.Of(context), revision: 0);
}
