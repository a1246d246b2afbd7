using System.Diagnostics;
using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Etcd;

/// <summary>Reads the writes of etcd through a watch on all keys. Every revision has at least one event.</summary>
internal sealed class SourceHistory(EtcdSource source)
{
    /// <summary>A response without events, which says that no further response is waiting.</summary>
    public static readonly WatchResponse Idle = new();

    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    /// <summary>Returns the oldest revision at which the keys can be read.</summary>
    public async Task<long> OldestRevisionAsync(CancellationToken cancellationToken)
    {
        try
        {
            await source.RangeAsync(new RangeRequest { Key = EtcdSource.Unbounded, Revision = 1 }, cancellationToken)
                .ConfigureAwait(false);
            return 1;
        }
        catch (SourceCompactedException)
        {
            // Only a watch reports the compaction revision.
            var started = Stopwatch.GetTimestamp();
            await foreach (var response in ReadAsync(new() { StartRevision = 1 }, cancellationToken)
                .ConfigureAwait(false))
            {
                if (response.CompactRevision > 0) return response.CompactRevision;
                if (Stopwatch.GetElapsedTime(started) > source.Timeout) break;
            }
            throw Interrupted("it did not report the compaction revision");
        }
    }

    /// <summary>
    /// Returns the first event in (after, through] that is not the deletion of a key with a lease, or null. Leases
    /// continue to expire after all clients have stopped.
    /// </summary>
    public async Task<KeyValue?> FindClientWriteAsync(long after, long through, CancellationToken cancellationToken)
    {
        if (through <= after) return null;
        var lastEvent = Stopwatch.GetTimestamp();
        await foreach (var response in ReadAsync(new() { StartRevision = after + 1, PrevKv = true }, cancellationToken)
            .ConfigureAwait(false))
        {
            if (response.CompactRevision > 0) throw new SourceCompactedException();
            if (response.Events.FirstOrDefault(each =>
                each.Type == Event.Types.EventType.Put || each.PrevKv is not { Lease: not 0 }) is { } write)
                return write.Kv;
            if (response.Events is [.., var last] && !response.Fragment && last.Kv.ModRevision >= through) return null;
            if (response.Events.Count > 0) lastEvent = Stopwatch.GetTimestamp();
            if (Stopwatch.GetElapsedTime(lastEvent) > source.Timeout) break;
        }
        throw Interrupted($"it did not deliver revision {through}");
    }

    /// <summary>
    /// Yields the responses of a watch without end. <see cref="Idle"/> precedes each wait, and follows each second
    /// of waiting.
    /// </summary>
    /// <exception cref="CommandException">The watch was interrupted or refused.</exception>
    public async IAsyncEnumerable<WatchResponse> ReadAsync(WatchCreateRequest request,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        (request.Key, request.RangeEnd, request.Fragment) = (EtcdSource.Unbounded, EtcdSource.Unbounded, true);
        using var call = await source.OpenWatchStreamAsync(cancellationToken).ConfigureAwait(false);
        for (var next = NextAsync(call, request, cancellationToken); ; next = NextAsync(call, null, cancellationToken))
        {
            while (!next.IsCompleted)
            {
                yield return Idle;
                await ((Task)next.WaitAsync(IdleInterval, cancellationToken))
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellationToken.ThrowIfCancellationRequested();
            }
            var (response, failure) = await next.ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
            if (response is null) throw Interrupted(failure);
            if (response is { Canceled: true, CompactRevision: 0 })
                throw new CommandException(ExitCode.Error, $"etcd refused to watch all keys: {response.CancelReason}");
            yield return response;
        }
    }

    /// <summary>Returns an error after which a new watch may succeed, and selects another endpoint for it.</summary>
    public CommandException Interrupted(string reason)
    {
        source.FailOver();
        return new CommandException(ExitCode.Unavailable, $"the watch on etcd was interrupted: {reason}");
    }

    /// <summary>A failure is a result, because the reader may leave without awaiting the last call.</summary>
    private static async Task<(WatchResponse? Response, string Failure)> NextAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, WatchCreateRequest? create,
        CancellationToken cancellationToken)
    {
        try
        {
            if (create is not null)
                await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken)
                    .ConfigureAwait(false);
            return await call.ResponseStream.MoveNext(cancellationToken).ConfigureAwait(false)
                ? (call.ResponseStream.Current, "") : (null, "etcd closed the stream");
        }
        catch (RpcException e)
        {
            return (null, e.Status.DebugException?.GetBaseException().Message ?? e.Status.Detail);
        }
    }
}
