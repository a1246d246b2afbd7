using KvStore.Node;
using KvStore.Node.Reads;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Keys;

/// <summary>Implements Kv.Compact and Kv.DescribeHistory.</summary>
internal sealed class HistoryService(KvNode node, RangeResolver ranges, ITimeSource time)
{
    public async Task<CompactResponse> CompactAsync(CompactRequest request, RequestContext context)
    {
        if (request.Revision == 0)
            throw NodeException.Invalid("revision: must be at least 1");
        var range = ranges.Resolve(request.Keyspace, request.Key.Span, null);
        var command = new CompactRange
        {
            RangeId = range.Id.Value, Epoch = range.Epoch, Revision = request.Revision, Requested = true,
        };
        var result = await node.ProposeOnceAsync(range.Group, new GroupCommand { CompactRange = command },
            CallTimeLimit.Deadline(context, time), context).ConfigureAwait(false);
        if (result.Status == CommandStatus.EpochNotMatch)
            throw new NodeException(NodeErrorCode.Unavailable,
                $"range {range.Id} is being created or moved, so it was not compacted; try again");
        return CommandResponses.ErrorOf(result) is { } refusal
            ? throw new NodeException(refusal)
            : new CompactResponse { Header = HeaderOf(range, result.Revision.Value) };
    }

    public Task<DescribeHistoryResponse> DescribeAsync(RangeDescriptor range, DescribeHistoryRequest request,
        CancellationToken cancellationToken) =>
        node.Reads.ReadRangeAsync(new RangeRoute(range.Id, range.Epoch), (ReadConsistency)request.Consistency,
            TimeSpan.FromMilliseconds(request.MaxStalenessMs), 0,
            static (owned, _) => ValueTask.FromResult(Describe(owned.ForClients())), cancellationToken).AsTask();

    private static DescribeHistoryResponse Describe(OwnedRange owned) => new()
    {
        // The newest revision is read after the oldest, so that it is never the lower one.
        OldestRevision = Math.Max(owned.ReadFloor.Value, owned.Store.CompactRevision.Value),
        Header = HeaderOf(owned.Descriptor, owned.Store.Revision.Value),
        CompactRevision = owned.RequestedCompaction.Value, Keys = (ulong)owned.Store.Keys,
        LiveBytes = (ulong)owned.Store.Bytes, StoredBytes = (ulong)owned.Store.RecordBytes,
    };

    private static ResponseHeader HeaderOf(RangeDescriptor range, ulong revision) =>
        new() { RangeId = range.Id.Value, Epoch = range.Epoch, Revision = revision };
}
