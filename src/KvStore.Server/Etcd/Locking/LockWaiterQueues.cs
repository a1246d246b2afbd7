using System.Globalization;
using System.Text;
using Google.Protobuf;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using static KvStore.Etcd.V3.Compare.Types;
using static KvStore.Etcd.V3.RangeRequest.Types;

namespace KvStore.Server.Etcd.Locking;

/// <summary>
/// The queues of etcd's locks and elections. A claim is the key <c>NAME/LEASE</c>, with the lease id in hexadecimal,
/// and the claim with the lowest create revision holds the lock. Client libraries that implement locks themselves use
/// the same keys, so their locks and these are mutually exclusive. All access goes through the etcd services with the
/// caller's identity.
/// </summary>
internal sealed class LockWaiterQueues(NestedCalls etcd, KeyWatches watches)
{
    private const long DefaultLeaseSeconds = 60;
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Joins the queue and waits until the claim is the first. A repeated call with the same lease keeps its position.
    /// A call that fails or is cancelled while it waits removes its claim.
    /// </summary>
    /// <param name="lease">The lease of the claim. For 0, a lease of one minute is granted.</param>
    /// <param name="queued">Is called if the claim has to wait.</param>
    /// <returns>The claim, which is null if it was deleted or its lease expired during the wait.</returns>
    public async Task<(ResponseHeader Header, KeyValue? Claim)> AcquireAsync(ByteString name, long lease,
        ByteString value, RequestContext context, Action? queued = null)
    {
        if (lease == 0) return await AcquireWithNewLeaseAsync(name, value, context, queued).ConfigureAwait(false);
        var put = new PutRequest { Key = KeyOf(name, lease), Value = value, Lease = lease };
        var joined = await FinishAsync(new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = put }, new RequestOp { RequestRange = new() { Key = put.Key } },
                new RequestOp { RequestRange = Oldest(name) },
            },
        }, context).ConfigureAwait(false);
        var claim = joined.Responses[1].ResponseRange.Kvs[0];
        // Return if the caller's key is first in the queue, which means that it holds the lock. The exception is a
        // cancelled call that has just created the key: that key is deleted below. A key that an earlier call created
        // (version above 1) is kept even then, because the lease already held the lock.
        if (joined.Responses[2].ResponseRange.Kvs[0].Key == claim.Key
            && (claim.Version > 1 || !context.CancellationToken.IsCancellationRequested))
            return (joined.Header, claim);
        queued?.Invoke();
        try
        {
            return await WaitAsync(name, claim, context).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.EndsCall(e))
        {
            await WithdrawAsync(claim, context).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Reads the first claim of a queue, if there is one.</summary>
    public Task<RangeResponse> FirstAsync(ByteString name, RequestContext context) =>
        RangeAsync(Oldest(name), context);

    /// <summary>Applies an operation if the claim with this create revision still exists.</summary>
    public Task<TxnResponse> IfHeldAsync(ByteString key, long createRevision, RequestOp operation,
        RequestContext context) => TxnAsync(new TxnRequest
    {
        Compare =
        {
            new Compare { Key = key, Target = CompareTarget.Create, CreateRevision = createRevision },
            // Also require that the key exists. A missing key compares as create revision 0, so it would otherwise
            // match a request with revision 0.
            new Compare { Key = key, Target = CompareTarget.Version, Result = CompareResult.Greater, Version = 0 },
        },
        Success = { operation },
    }, context);

    public Task<DeleteRangeResponse> DeleteAsync(ByteString key, RequestContext context) =>
        etcd.CallAsync<DeleteRangeRequest, DeleteRangeResponse>(
            new DeleteRangeRequest { Key = key }, context);

    /// <summary>Returns the interval of all claims of a queue.</summary>
    public static (ByteString Start, ByteString End) IntervalOf(ByteString name) =>
        (ByteString.CopyFrom([.. name.Span, (byte)'/']), ByteString.CopyFrom([.. name.Span, (byte)'/' + 1]));

    /// <summary>
    /// Waits until the claim is first in the queue. Each waiter watches only its predecessor, so a release wakes only
    /// one waiter.
    /// </summary>
    private async Task<(ResponseHeader, KeyValue?)> WaitAsync(ByteString name, KeyValue claim, RequestContext context)
    {
        var predecessor = Oldest(name);
        (predecessor.SortOrder, predecessor.MaxCreateRevision) = (SortOrder.Descend, claim.CreateRevision - 1);
        while (true)
        {
            context.CancellationToken.ThrowIfCancellationRequested();
            var ahead = await RangeAsync(predecessor, context).ConfigureAwait(false);
            // Nothing can join the queue ahead of the claim, so the two reads need not be atomic.
            var own = await RangeAsync(new RangeRequest { Key = claim.Key }, context).ConfigureAwait(false);
            if (own.Kvs.FirstOrDefault()?.CreateRevision != claim.CreateRevision) return (own.Header, null);
            if (ahead.Kvs.Count == 0) return (own.Header, claim);
            var deletion = new WatchCreateRequest
            {
                Key = ahead.Kvs[0].Key, StartRevision = ahead.Header.Revision + 1,
                Filters = { WatchCreateRequest.Types.FilterType.Noput },
            };
            await watches.FollowAsync(deletion, static (_, _) => Task.FromResult(true), context).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Deletes the caller's key from the lock queue. If a retried call has rewritten the key in the meantime, the key
    /// now belongs to that call and is kept.
    /// </summary>
    private async Task WithdrawAsync(KeyValue claim, RequestContext context)
    {
        var unchanged = new Compare { Key = claim.Key, Target = CompareTarget.Mod, ModRevision = claim.ModRevision };
        try
        {
            await FinishAsync(new TxnRequest
            {
                Compare = { unchanged },
                Success = { new RequestOp { RequestDeleteRange = new() { Key = claim.Key } } },
            }, context).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.IsCallError(e))
        {
            // The caller gets the original error. The claim stays until it is released or its lease expires.
        }
    }

    /// <summary>Completes a transaction even if the caller has disconnected, so that its outcome is known.</summary>
    private async Task<TxnResponse> FinishAsync(TxnRequest request, RequestContext context)
    {
        using var timeout = new CancellationTokenSource(WriteTimeout, Ambient.Time);
        try
        {
            return await TxnAsync(request, context.With(Ambient.UtcNow + WriteTimeout, timeout.Token))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (timeout.IsCancellationRequested && Errors.EndsCall(e))
        {
            throw EtcdError.TimedOut.ToException();
        }
    }

    /// <summary>Revokes the lease again if the claim is refused, because the caller never learns its id.</summary>
    private async Task<(ResponseHeader, KeyValue?)> AcquireWithNewLeaseAsync(ByteString name, ByteString value,
        RequestContext context, Action? queued)
    {
        var lease = (await etcd.CallAsync<LeaseGrantRequest, LeaseGrantResponse>(
            new LeaseGrantRequest { TTL = DefaultLeaseSeconds }, context).ConfigureAwait(false)).ID;
        try
        {
            return await AcquireAsync(name, lease, value, context, queued).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.IsCallError(e) && !context.CancellationToken.IsCancellationRequested)
        {
            // If the revocation fails too, the lease expires by itself.
            await ((Task)etcd.CallAsync<LeaseRevokeRequest, LeaseRevokeResponse>(new() { ID = lease }, context))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    private Task<TxnResponse> TxnAsync(TxnRequest request, RequestContext context) =>
        etcd.CallAsync<TxnRequest, TxnResponse>(request, context);

    private Task<RangeResponse> RangeAsync(RangeRequest request, RequestContext context) =>
        etcd.CallAsync<RangeRequest, RangeResponse>(request, context);

    private static RangeRequest Oldest(ByteString name)
    {
        var (start, end) = IntervalOf(name);
        return new RangeRequest
        {
            Key = start, RangeEnd = end, SortTarget = SortTarget.Create, SortOrder = SortOrder.Ascend, Limit = 1,
        };
    }

    /// <summary>
    /// Returns the claim key for a lease. A negative lease id is written as a sign and a hexadecimal magnitude, as Go
    /// formats it.
    /// </summary>
    private static ByteString KeyOf(ByteString name, long lease)
    {
        var suffix = (lease < 0 ? "/-" : "/") + Int128.Abs(lease).ToString("x", CultureInfo.InvariantCulture);
        return ByteString.CopyFrom([.. name.Span, .. Encoding.ASCII.GetBytes(suffix)]);
    }
}
