using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>Sends any request of the KV, Lease and Auth services to one server.</summary>
internal sealed class EtcdEndpoint(ChannelBase channel)
{
    private readonly KV.KVClient _keys = new(channel);
    private readonly Lease.LeaseClient _leases = new(channel);
    private readonly Auth.AuthClient _auth = new(channel);

    /// <summary>The token that is sent with each request, or empty.</summary>
    public string Token { get; set; } = "";

    public async Task<Outcome> SendAsync(IMessage request)
    {
        var options = new CallOptions(deadline: DateTime.UtcNow + Patiently.Limit);
        if (Token.Length > 0) options = options.WithHeaders(new Metadata { { "token", Token } });
        try
        {
            return Outcome.Of(request switch
            {
                RangeRequest range => await _keys.RangeAsync(range, options),
                PutRequest put => await _keys.PutAsync(put, options),
                DeleteRangeRequest delete => await _keys.DeleteRangeAsync(delete, options),
                TxnRequest transaction => await _keys.TxnAsync(transaction, options),
                CompactionRequest compaction => await _keys.CompactAsync(compaction, options),
                LeaseGrantRequest grant => await _leases.LeaseGrantAsync(grant, options),
                LeaseRevokeRequest revoke => await _leases.LeaseRevokeAsync(revoke, options),
                LeaseTimeToLiveRequest query => await _leases.LeaseTimeToLiveAsync(query, options),
                LeaseLeasesRequest list => await _leases.LeaseLeasesAsync(list, options),
                LeaseKeepAliveRequest renewal => await RenewAsync(renewal, options),
                AuthenticateRequest asked => await _auth.AuthenticateAsync(asked, options),
                AuthEnableRequest asked => await _auth.AuthEnableAsync(asked, options),
                AuthDisableRequest asked => await _auth.AuthDisableAsync(asked, options),
                AuthUserAddRequest asked => await _auth.UserAddAsync(asked, options),
                AuthUserGetRequest asked => await _auth.UserGetAsync(asked, options),
                AuthUserListRequest asked => await _auth.UserListAsync(asked, options),
                AuthUserDeleteRequest asked => await _auth.UserDeleteAsync(asked, options),
                AuthUserChangePasswordRequest asked => await _auth.UserChangePasswordAsync(asked, options),
                AuthUserGrantRoleRequest asked => await _auth.UserGrantRoleAsync(asked, options),
                AuthUserRevokeRoleRequest asked => await _auth.UserRevokeRoleAsync(asked, options),
                AuthRoleAddRequest asked => await _auth.RoleAddAsync(asked, options),
                AuthRoleGetRequest asked => await _auth.RoleGetAsync(asked, options),
                AuthRoleListRequest asked => await _auth.RoleListAsync(asked, options),
                AuthRoleDeleteRequest asked => await _auth.RoleDeleteAsync(asked, options),
                AuthRoleGrantPermissionRequest asked => await _auth.RoleGrantPermissionAsync(asked, options),
                AuthRoleRevokePermissionRequest asked => await _auth.RoleRevokePermissionAsync(asked, options),
                _ => throw new ArgumentOutOfRangeException(nameof(request)),
            });
        }
        catch (RpcException e)
        {
            return Outcome.Failure(e.Status);
        }
    }

    private async Task<IMessage> RenewAsync(LeaseKeepAliveRequest request, CallOptions options)
    {
        using var call = _leases.LeaseKeepAlive(options);
        await call.RequestStream.WriteAsync(request);
        await call.RequestStream.CompleteAsync();
        return Assert.Single(await call.ResponseStream.ReadAllAsync().ToListAsync());
    }
}
