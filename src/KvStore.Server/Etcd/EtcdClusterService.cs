using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Raft;

namespace KvStore.Server.Etcd;

/// <summary>
/// Implements etcdserverpb.Cluster. The member list needs no sign-in, because Patroni reads it before it signs in.
/// </summary>
internal sealed class EtcdClusterService(EtcdKeyspaces keyspaces, EtcdHeaders headers, EtcdMembers members,
    MemberRemoval removal) : Cluster.ClusterBase
{
    public override Task<MemberListResponse> MemberList(MemberListRequest request, ServerCallContext context)
    {
        var keyspace = keyspaces.Of(context);
        return Task.FromResult(new MemberListResponse
        {
            Header = headers.Of(keyspace, revision: 0), Members = { members.Of(keyspace, context) },
        });
    }

    public override Task<MemberAddResponse> MemberAdd(MemberAddRequest request, ServerCallContext context) =>
        throw UnsupportedCallErrors.Use("node add", context);

    public override async Task<MemberRemoveResponse> MemberRemove(MemberRemoveRequest request,
        ServerCallContext context)
    {
        var keyspace = keyspaces.Of(context);
        var header = headers.Of(keyspace, revision: 0);
        await removal.RemoveAsync(new NodeId(request.ID), context).ConfigureAwait(false);
        return new MemberRemoveResponse
        {
            Header = header, Members = { members.Of(keyspace, context).Where(member => member.ID != request.ID) },
        };
    }

    public override Task<MemberUpdateResponse> MemberUpdate(MemberUpdateRequest request, ServerCallContext context) =>
        throw UnsupportedCallErrors.Because("restart the node with its new addresses, and check 'kvctl node list'",
            context);

    public override Task<MemberPromoteResponse> MemberPromote(MemberPromoteRequest request,
        ServerCallContext context) =>
        throw UnsupportedCallErrors.Because("learners are promoted automatically; see 'kvctl group list'", context);
}
