using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1.Locking;
using KvStore.Server.Requests;

namespace KvStore.Server.Locks;

/// <summary>
/// Implements kvstore.v1.Election. An election is the lock of the same name, and the lock's holder is the leader.
/// </summary>
/// <param name="readMax">How long an Observe stream waits for a read before this node closes it.</param>
internal sealed class ElectionService(LockRequests requests, TimeSpan readMax)
{
    public Task<AcquireLockResponse> Campaign(AcquireLockRequest request, RequestContext context) =>
        requests.ClaimAsync(request, context);

    public async Task<ProclaimResponse> Proclaim(ProclaimRequest request, RequestContext context)
    {
        await requests.AnswerAsync<bool>(context, (deadline, completed) =>
            requests.Locks.Proclaim(request.Name, request.Token, request.Number, request.Value.Memory, deadline,
                error => completed(true, error))).ConfigureAwait(false);
        return new ProclaimResponse();
    }

    public async Task<ReleaseLockResponse> Resign(ReleaseLockRequest request, RequestContext context) =>
        new()
    {
        Released =
            await requests.AnswerAsync<bool>(context,
                (deadline, completed) => requests.Locks.Release(request.Name, request.Token, deadline, completed))
                .ConfigureAwait(false),
    };

    public Task<LeaderResponse> Leader(LeaderRequest request, RequestContext context) =>
        ReadAsync(request.Name, context.CancellationToken);

    /// <summary>
    /// Serves the stream locally if this node has a replica of the election's group, and otherwise relays it once from
    /// a node that has one.
    /// </summary>
    public Task Observe(LeaderRequest request, IServerStreamWriter<LeaderResponse> responseStream,
        RequestContext context) =>
        ObserveHereAsync(request.Name, responseStream, context.CancellationToken);

    /// <summary>
    /// Reads the state after each change notification, so observers always see the newest leader and never see a
    /// duplicate. A replica that stops or lags also notifies, and the read then fails.
    /// </summary>
    private async Task ObserveHereAsync(string name, IServerStreamWriter<LeaderResponse> responseStream,
        CancellationToken cancellationToken)
    {
        var wake =
            Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
        using var watch = requests.Locks.Watch(name, () => wake.Writer.TryWrite(true));
        for (LeaderResponse? last = null; ; await wake.Reader.ReadAsync(cancellationToken).ConfigureAwait(false))
        {
            var leader = await ReadInTimeAsync(name, cancellationToken).ConfigureAwait(false);
            if (leader.Equals(last)) continue;
            await responseStream.WriteAsync(leader, cancellationToken).ConfigureAwait(false);
            last = leader;
        }
    }

    private async Task<LeaderResponse> ReadInTimeAsync(string name, CancellationToken cancellationToken)
    {
        using var time = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        time.ExpireAfter(readMax);
        try
        {
            return await ReadAsync(name, time.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new NodeException(NodeErrorCode.Unavailable,
                $"this node could not read the election for {readMax.TotalSeconds:0.#} s, so changes may be missed; "
                + "observe through another node");
        }
    }

    private async Task<LeaderResponse> ReadAsync(string name, CancellationToken cancellationToken)
    {
        var description = await requests.Locks.DescribeAsync(name, 0, cancellationToken).ConfigureAwait(false);
        return description.Holder is not { } holder
            ? new LeaderResponse()
            : new LeaderResponse
            {
                Token = description.Token, Value = ByteString.CopyFrom(holder.Value.Span), Lease = holder.Lease.Value,
                Proclaimed = description.Proclaimed,
            };
    }
}
