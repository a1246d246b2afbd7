using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd.Leases;

/// <summary>Implements etcdserverpb.Lease with native leases that belong to the call's keyspace.</summary>
internal sealed class EtcdLeaseService(NestedCalls native, EtcdKeyspaces keyspaces,
    EtcdRevisions revisions,
    EtcdHeaders headers)
{
    /// <summary>
    /// The shortest lease TTL. It equals etcd's minimum TTL when etcd uses its default election timeout.
    /// </summary>
    private const long TtlSecondsMin = 2;
    private const long TtlSecondsMax = 9_000_000_000;

    private readonly UnaryHandler<Native.LeaseGrantRequest, Native.LeaseGrantResponse> _grant =
        native.Unary<Native.LeaseGrantRequest, Native.LeaseGrantResponse>();
    private readonly UnaryHandler<Native.LeaseRevokeRequest, Native.LeaseRevokeResponse> _revoke =
        native.Unary<Native.LeaseRevokeRequest, Native.LeaseRevokeResponse>();
    private readonly UnaryHandler<Native.LeaseTimeToLiveRequest, Native.LeaseTimeToLiveResponse> _timeToLive =
        native.Unary<Native.LeaseTimeToLiveRequest, Native.LeaseTimeToLiveResponse>();
    private readonly UnaryHandler<Native.LeaseListRequest, Native.LeaseListResponse> _list =
        native.Unary<Native.LeaseListRequest, Native.LeaseListResponse>();
    private readonly UnaryHandler<Native.DescribeHistoryRequest, Native.DescribeHistoryResponse> _history =
        native.Unary<Native.DescribeHistoryRequest, Native.DescribeHistoryResponse>();
    private readonly NativeLeaseRenewals _renewals = new(native);

    public async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, RequestContext context)
    {
        if (request.TTL > TtlSecondsMax) throw EtcdError.LeaseTtlTooLarge.ToException();
        var keyspace = keyspaces.Of(context);
        keyspace.RequireNoAlarm();
        var seconds = Math.Max(request.TTL, TtlSecondsMin);
        var granted = await _grant(new Native.LeaseGrantRequest
        {
            Keyspace = keyspace.Name, InKeyspace = true, Lease = (ulong)request.ID, TtlMs = (ulong)seconds * 1000,
        }, context).ConfigureAwait(false);
        var response = new LeaseGrantResponse { ID = (long)granted.Lease, TTL = seconds };
        try
        {
            response.Header = await NewestAsync(keyspace, context).ConfigureAwait(false);
        }
        catch (NodeException)
        {
            // The lease exists, so an error would wrongly make the client retry. A grant has no revision of its own.
            response.Header = headers.Of(keyspace);
        }
        return response;
    }

    public async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        await _revoke(new() { Keyspace = keyspace.Name, Lease = (ulong)request.ID }, context).ConfigureAwait(false);
        try
        {
            return new LeaseRevokeResponse { Header = await NewestAsync(keyspace, context).ConfigureAwait(false) };
        }
        catch (NodeException e)
        {
            // This node must not acknowledge the revocation while its replica may still have the lease's keys.
            throw new NodeException(new(NodeErrorCode.Unavailable,
                $"the lease was revoked, but this node could not confirm the deletion of its keys: {e.Message}")
            {
                OutcomeUnknown = true,
            });
        }
    }

    public async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(LeaseTimeToLiveRequest request, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        await revisions.RequireOpenAsync(keyspace, context).ConfigureAwait(false);
        var lease = await FindAsync(keyspace, request, context).ConfigureAwait(false);
        var response = new LeaseTimeToLiveResponse { Header = headers.Of(keyspace), ID = request.ID, TTL = -1 };
        if (lease is null) return response;
        (response.TTL, response.GrantedTTL) = ((long)lease.RemainingMs / 1000, (long)lease.TtlMs / 1000);
        response.Keys.AddRange(lease.Keys.Select(key => key.Key));
        return response;
    }

    public async Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        await revisions.RequireOpenAsync(keyspace, context).ConfigureAwait(false);
        var response = new LeaseLeasesResponse();
        var list = new Native.LeaseListRequest { Keyspace = keyspace.Name };
        do
        {
            var page = await _list(list, context).ConfigureAwait(false);
            response.Leases.AddRange(page.Leases.Select(id => new LeaseStatus { ID = (long)id }));
            list.Resume = page.Next;
        }
        while (!list.Resume.IsEmpty);
        response.Header = headers.Of(keyspace);
        return response;
    }

    /// <summary>
    /// Requests that arrive during one renewal are batched into the next. Responses are sent in request order.
    /// </summary>
    public async Task LeaseKeepAlive(IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        await context.Request.BeginResponseAsync().ConfigureAwait(false);
        await foreach (var ids in KeepAliveBatches.ReadAsync(requestStream, context.CancellationToken)
            .ConfigureAwait(false))
        {
            // Refuse renewals while the keyspace is being migrated from etcd, because a migrated lease would be
            // reported as expired.
            await revisions.RequireOpenAsync(keyspace, context).ConfigureAwait(false);
            var renewed = await _renewals.RenewAsync(keyspace, ids, context).ConfigureAwait(false);
            // Look up each lease's TTL, because a native renewal does not return it. The TTL cannot be cached, because
            // the lease id may have been reused with a different one.
            var leases = await Task.WhenAll(ids.Select(id => renewed.Contains(id)
                ? FindAsync(keyspace, new LeaseTimeToLiveRequest { ID = id }, context)
                : Task.FromResult<Native.LeaseTimeToLiveResponse?>(null))).ConfigureAwait(false);
            var header = await RecentAsync(keyspace, context).ConfigureAwait(false);
            foreach (var (id, lease) in ids.Zip(leases))
                await responseStream.WriteAsync(new LeaseKeepAliveResponse
                {
                    Header = header, ID = id, TTL = (long)(lease?.TtlMs ?? 0) / 1000,
                }).ConfigureAwait(false);
        }
    }

    private async Task<Native.LeaseTimeToLiveResponse?> FindAsync(EtcdKeyspace keyspace, LeaseTimeToLiveRequest request,
        RequestContext context)
    {
        try
        {
            return await _timeToLive(
                new() { Keyspace = keyspace.Name, Lease = (ulong)request.ID, Keys = request.Keys, AllKeys = true },
                context).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.Of(e)?.Code == NodeErrorCode.LeaseNotFound)
        {
            return null;
        }
    }

    /// <summary>Returns a header that includes a change which the leader has just applied.</summary>
    private async ValueTask<ResponseHeader> NewestAsync(EtcdKeyspace keyspace, RequestContext context) =>
        headers.Of(keyspace, await revisions.ReadAsync(keyspace, context.CancellationToken).ConfigureAwait(false));

    /// <summary>
    /// Returns a header with a recent revision. Keep-alive streams are not relayed, so this node may have no replica,
    /// in which case it asks another node for the revision.
    /// </summary>
    private async ValueTask<ResponseHeader> RecentAsync(EtcdKeyspace keyspace, RequestContext context)
    {
        var known = headers.Of(keyspace);
        if (known.Revision > 0 && revisions.HasReplica(keyspace)) return known;
        var history = await _history(new() { Keyspace = keyspace.Name, Consistency = Native.Consistency.Stale },
            context).ConfigureAwait(false);
        return headers.Of(keyspace, Math.Max(known.Revision, (long)history.Header.Revision));
    }
}
