using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>
/// Sends the calls for a recovery from quorum loss to one specific node. These calls are never forwarded.
/// </summary>
internal sealed class RecoveryCalls(Dispatcher dispatcher, string address)
{
    private Recovery.RecoveryClient Service => new(dispatcher.Connections.To(address).Invoker);

    public async Task TakeOverAsync(TakeOverRequest request, CallOptions options)
    {
        try
        {
            await Service.TakeOverAsync(request, options).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            options.CancellationToken.ThrowIfCancellationRequested();
            throw Translate(e, "take over", KvOutcome.Unknown);
        }
    }

    public async Task<(KvClusterMap Map, IReadOnlyList<KvRangePlace> HeldRanges)> InspectAsync(CallOptions options)
    {
        try
        {
            var map = KvClusterMap.From(await dispatcher.Connections.To(address).Cluster
                .GetMapAsync(new GetMapRequest(), options).ConfigureAwait(false));
            var held = await Service.ListHeldRangesAsync(new ListHeldRangesRequest(), options).ConfigureAwait(false);
            return (map, [.. held.Ranges.Select(KvRangePlace.From)]);
        }
        catch (RpcException e)
        {
            options.CancellationToken.ThrowIfCancellationRequested();
            throw Translate(e, "inspect survivor", KvOutcome.NotApplied);
        }
    }

    private KvException Translate(RpcException error, string what, KvOutcome outcome)
    {
        var failure = FailureReader.Read(error, address);
        var advice = dispatcher.Connections.To(address).Reachability.HasAnswered ? ""
            : ". A recovery is never forwarded: run it on a machine that reaches the nodes' client addresses";
        return FailureTranslation.ToException(failure, $"{what}: {failure.Message}{advice}", outcome);
    }
}
