using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.StateMachine.Leases;

namespace KvStore.Server.Leases;

/// <summary>
/// Serves one keep-alive stream. Each request is split by the groups that own its leases, and is answered when all of
/// those groups have responded.
/// </summary>
internal sealed class LeaseKeepAliveStream(GroupRenewals renewals, RangeResolver ranges,
    IServerStreamWriter<LeaseKeepAliveResponse> responses, LeaseAccess access, RequestContext context)
{
    /// <summary>The maximum number of requests in flight. At this limit the stream is not read.</summary>
    private const int OpenMax = 64;
    /// <summary>The maximum number of concurrent owner lookups per request.</summary>
    private const int AskedAtOnce = 64;

    private readonly SemaphoreSlim _open = new(OpenMax);
    private readonly SemaphoreSlim _writing = new(1);

    public async Task RunAsync(IAsyncStreamReader<LeaseKeepAliveRequest> requests, CancellationToken cancellationToken)
    {
        while (await requests.MoveNext(cancellationToken).ConfigureAwait(false))
        {
            await _open.WaitAsync(cancellationToken).ConfigureAwait(false);
            _ = AnswerAsync(requests.Current, cancellationToken);
        }

        for (var i = 0; i < OpenMax; i++) await _open.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task AnswerAsync(LeaseKeepAliveRequest request, CancellationToken cancellationToken)
    {
        try
        {
            LeaseKeepAliveResponse response;
            try
            {
                response = await RenewAsync(request).ConfigureAwait(false);
            }
            catch (Exception e) when ((context.Confine(e) ?? Errors.Of(e)) is { } error)
            {
                response = new LeaseKeepAliveResponse { Error = Errors.ToProto(error) };
            }
            response.Id = request.Id;
            await _writing.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                await responses.WriteAsync(response, cancellationToken).ConfigureAwait(false);
            }
            finally
            {
                _writing.Release();
            }
        }
        catch (Exception e) when (Errors.EndsCall(e) || e is InvalidOperationException or IOException)
        {
            // The stream is closed, which the client notices without a response.
        }
        finally
        {
            _open.Release();
        }
    }

    private async Task<LeaseKeepAliveResponse> RenewAsync(LeaseKeepAliveRequest request)
    {
        if (request.Leases.Count > LeaseLimits.LeasesPerCommandMax)
            throw NodeException.Invalid($"leases: the request has {request.Leases.Count} leases; the limit is "
                + $"{LeaseLimits.LeasesPerCommandMax}");
        var response = new LeaseKeepAliveResponse();
        var keyspace = LeaseKeyspace.Find(ranges, request.Keyspace);
        IEnumerable<ulong> allowed = access.IsLimited(context, keyspace)
            ? await OwnAsync(request, keyspace, response).ConfigureAwait(false) : request.Leases;
        var parts = allowed.GroupBy(lease => keyspace?.Group ?? new LeaseId(lease).Owner)
            .Select(part => renewals.RenewAsync(part.Key, [.. part], context, keyspace));
        foreach (var part in await Task.WhenAll(parts).ConfigureAwait(false))
        {
            response.Renewed.AddRange(part.Renewed);
            response.Ended.AddRange(part.Ended);
            response.Error = part.Error ?? response.Error;
        }
        return response;
    }

    /// <summary>Returns the leases that the caller may renew, and reports the others in the response.</summary>
    private async Task<List<ulong>> OwnAsync(LeaseKeepAliveRequest request, LeaseKeyspace? keyspace,
        LeaseKeepAliveResponse response)
    {
        var own = new List<ulong>();
        foreach (var some in request.Leases.Chunk(AskedAtOnce))
        {
            var refusals = await Task.WhenAll(
                some.Select(lease => access.RefusalAsync(context, lease, LeaseUse.Renew, keyspace)))
                .ConfigureAwait(false);
            foreach (var (lease, refusal) in some.Zip(refusals))
            {
                if (refusal is null) own.Add(lease);
                else if (refusal.Code == NodeErrorCode.LeaseNotFound) response.Ended.Add(lease);
                else response.Error = Errors.ToProto(refusal);
            }
        }
        return own;
    }
}
