using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>The calls of kvstore.v1.Ranges.</summary>
internal sealed class RangeCalls(KvClient client)
{
    private readonly RetryingCalls _calls = new(client);

    public async Task<IReadOnlyList<KvRangeStatus>> ListAsync(string? keyspace, CancellationToken cancellationToken)
    {
        var request = new ListRangesRequest { Keyspace = keyspace ?? "" };
        var response = await CallAsync("list", (ranges, options) => ranges.ListAsync(request, options),
            cancellationToken).ConfigureAwait(false);
        return [.. response.Ranges.Select(KvRangeStatus.From)];
    }

    public Task<IReadOnlyList<KvRangePlace>> SplitAsync(KvBytes key, KvSplitOptions split,
        CancellationToken cancellationToken)
    {
        var request = new SplitRangeRequest
        {
            Keyspace = split.Keyspace ?? client.Options.DefaultKeyspace, Key = ByteString.CopyFrom(key.Span),
            RangeId = split.Range, TargetGroup = split.TargetGroup, MoveLower = split.MoveLower,
            RequestId = NewRequestId(),
        };
        return HandOffAsync("split", (ranges, options) => ranges.SplitAsync(request, options), cancellationToken);
    }

    public async Task<KvRangePlace> MoveAsync(ulong range, ulong group, CancellationToken cancellationToken)
    {
        var request = new MoveRangeRequest { RangeId = range, TargetGroup = group, RequestId = NewRequestId() };
        return (await HandOffAsync("move", (ranges, options) => ranges.MoveAsync(request, options), cancellationToken)
            .ConfigureAwait(false))[0];
    }

    public async Task<KvRangePlace> MergeAsync(ulong range, ulong other, KvMergeMode mode,
        CancellationToken cancellationToken)
    {
        var request = new MergeRangesRequest
        {
            RangeId = range, OtherRangeId = other, Now = mode == KvMergeMode.DiscardHistory, RequestId = NewRequestId(),
        };
        return (await HandOffAsync("merge", (ranges, options) => ranges.MergeAsync(request, options), cancellationToken)
            .ConfigureAwait(false))[0];
    }

    public async Task SpreadAsync(KvBytes prefix, string? keyspace, CancellationToken cancellationToken)
    {
        var request = new SpreadPrefixRequest
        {
            Keyspace = keyspace ?? client.Options.DefaultKeyspace, Prefix = ByteString.CopyFrom(prefix.Span),
        };
        await CallAsync("spread", (ranges, options) => ranges.SpreadAsync(request, options), cancellationToken)
            .ConfigureAwait(false);
        // Refresh the cluster map now, so that the client learns that ranges may be split inside the prefix. Nothing
        // else would trigger a refresh: the change increments no range epoch, so no later request fails as stale.
        await client.Dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    public async Task<KvBalance> GetBalanceAsync(CancellationToken cancellationToken) => KvBalance.From(
        await CallAsync("balance", (ranges, options) => ranges.GetBalanceAsync(new GetBalanceRequest(), options),
            cancellationToken).ConfigureAwait(false));

    public Task SetBalancingAsync(BalancingAction action, CancellationToken cancellationToken) => CallAsync("balance",
        (ranges, options) => ranges.SetBalancingAsync(new SetBalancingRequest { Action = action }, options),
        cancellationToken);

    private static ulong NewRequestId() => Ambient.NewId() | 1;

    /// <summary>Repeats the request until the split, move or merge is complete. Each call is a long poll.</summary>
    private async Task<IReadOnlyList<KvRangePlace>> HandOffAsync(string operation,
        Func<Ranges.RangesClient, CallOptions, AsyncUnaryCall<HandOffResponse>> send,
        CancellationToken cancellationToken)
    {
        var response = await CallAsync(operation, send, cancellationToken).ConfigureAwait(false);
        while (!response.Done)
        {
            try
            {
                response = await CallAsync(operation, send, cancellationToken).ConfigureAwait(false);
            }
            catch (KvException e) when (e is KvUnavailableException or KvTimeoutException)
            {
                throw new KvUnavailableException(
                    $"{e.Message}. Hand-off {response.HandOffId} has begun and continues without this client.",
                    KvOutcome.Unknown, e);
            }
        }
        return [.. response.Ranges.Select(KvRangePlace.From)];
    }

    private Task<T> CallAsync<T>(string operation, Func<Ranges.RangesClient, CallOptions, AsyncUnaryCall<T>> send,
        CancellationToken cancellationToken) =>
        _calls.CallAsync($"range.{operation}", operation, group: 0, client.Options.Timeout,
            (invoker, options) => send(new Ranges.RangesClient(invoker), options).ResponseAsync, cancellationToken);
}
