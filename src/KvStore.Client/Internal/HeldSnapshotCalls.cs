using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.History;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>
/// Takes and reads the snapshots of exports and full backups, and places the retention holds that protect them from
/// compaction.
/// </summary>
internal sealed class HeldSnapshotCalls(KvClient client)
{
    /// <summary>
    /// The number of refusals after which a request for a retention hold fails. One retry is enough to get past a rate
    /// limit. More retries would not help, because a node with a full disk keeps refusing until the call times out.
    /// </summary>
    private const int HoldRefusalsMax = 2;

    private readonly RetryingCalls _calls = new(client);

    public async Task<IReadOnlyList<KvRangeRevision>> TakeAsync(KvSnapshotScope scope,
        CancellationToken cancellationToken)
    {
        var request = RequestOf(scope);
        var response = await CallAsync("snapshot", "snapshot", group: 0,
            (node, options) => scope.IsBackup ? new Backup.BackupClient(node).SnapshotAsync(request, options)
                : new Kv.KvClient(node).SnapshotAsync(request, options), cancellationToken).ConfigureAwait(false);
        return [.. response.Ranges.Select(taken => new KvRangeRevision(PlaceOf(taken.Range), taken.Revision))];
    }

    public Task HoldAsync(KvSnapshotScope scope, ulong id, TimeSpan timeToLive, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(timeToLive, TimeSpan.Zero);
        var request = new HoldSnapshotRequest
        {
            Snapshot = RequestOf(scope), Id = id,
            TimeToLiveMs = (uint)Math.Min(Math.Ceiling(timeToLive.TotalMilliseconds), uint.MaxValue),
        };
        var refusals = 0;
        return _calls.CallAsync("history.hold_snapshot", "hold snapshot", group: 0, client.Options.Timeout, SendAsync,
            cancellationToken);

        async Task<HoldSnapshotResponse> SendAsync(CallInvoker node, CallOptions options)
        {
            try
            {
                return await (scope.IsBackup ? new Backup.BackupClient(node).HoldSnapshotAsync(request, options)
                    : new Kv.KvClient(node).HoldSnapshotAsync(request, options)).ConfigureAwait(false);
            }
            catch (RpcException e) when (e.StatusCode == StatusCode.ResourceExhausted && ++refusals >= HoldRefusalsMax)
            {
                // Report an unknown outcome, because other ranges may have accepted the retention hold.
                throw new KvResourceExhaustedException($"hold snapshot: {e.Status.Detail}", KvOutcome.Unknown, e);
            }
        }
    }

    /// <summary>
    /// Scans keys at the snapshot's revision. The scan is routed by key, so it continues if the range is split or
    /// moved.
    /// </summary>
    public async IAsyncEnumerable<KvEntry> ScanAsync(KvRangeRevision snapshot, KvRange keys,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        var (range, revision) = snapshot;
        if (revision == 0 || KeyIntervals.Overlap(keys, range.Keys) is not { } interval) yield break;
        var pager = new ScanPager(client.Dispatcher, range.Keyspace, new(), client.Options.Timeout,
            [new(interval, range.Id, revision)]);
        await foreach (var entry in pager.ReadAsync(interval, cancellationToken).ConfigureAwait(false))
            yield return entry;
    }

    private static KvRangePlace PlaceOf(RangeDescriptor range) => new(range.RangeId, range.Epoch, range.Group,
        range.Keyspace, new KvRange(range.Start.Memory, range.End.Memory));

    private static SnapshotRequest RequestOf(KvSnapshotScope scope)
    {
        ArgumentNullException.ThrowIfNull(scope);
        if (scope.Keyspaces.Count == 0) throw new ArgumentException("The scope has no keyspace.", nameof(scope));
        var (start, end) = (ByteString.CopyFrom(scope.Keys.Start.Span), ByteString.CopyFrom(scope.Keys.End.Span));
        return new SnapshotRequest
        {
            Keyspace = scope.Keyspaces[0], FurtherKeyspaces = { scope.Keyspaces.Skip(1) },
            Intervals = { new KeyInterval { Key = start, End = end } },
        };
    }

    private Task<T> CallAsync<T>(string operation, string what, ulong group,
        Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send, CancellationToken cancellationToken) =>
        _calls.CallAsync($"history.{operation}", what, group, client.Options.Timeout,
            (node, options) => send(node, options).ResponseAsync, cancellationToken);
}
