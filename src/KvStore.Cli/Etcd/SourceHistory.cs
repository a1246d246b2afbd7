using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Cli.Etcd;

/// <summary>Reads the writes of etcd through a watch on all keys. Every revision has at least one event.</summary>
internal sealed class SourceHistory(EtcdSource source)
{
    /// <summary>A marker response without events, which indicates that no further response is available yet.</summary>
    public static readonly WatchResponse Idle = new();

    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    /// <summary>Returns the oldest revision at which the keys can be read.</summary>
    public async Task<long> OldestRevisionAsync(CancellationToken cancellationToken)
    {
        if (await IsReadableAsync(1, cancellationToken)) return 1;
        // Open a watch at revision 1, because etcd reports its compaction revision only in a watch response.
        var started = Ambient.Time.GetTimestamp();
        await foreach (var response in WatchAsync(new() { StartRevision = 1 }, cancellationToken))
        {
            if (response.CompactRevision > 0) return response.CompactRevision;
            if (Ambient.Time.GetElapsedTime(started) > source.Timeout) break;
        }
        throw Interrupted("it did not report the compaction revision");
    }

    /// <summary>
    /// Returns the first event in (after, through] that is not the deletion of a key with a lease, or null. Leases
    /// continue to expire after all clients have stopped.
    /// </summary>
    public async Task<KeyValue?> FindClientWriteAsync(long after, long through, CancellationToken cancellationToken)
    {
        if (through <= after) return null;
        var lastEvent = Ambient.Time.GetTimestamp();
        await foreach (var response in ReadAsync(new() { StartRevision = after + 1, PrevKv = true }, cancellationToken))
        {
            if (response.CompactRevision > 0) throw new SourceCompactedException();
            if (response.Events.FirstOrDefault(each =>
                each.Type == Event.Types.EventType.Put || each.PrevKv is not { Lease: not 0 }) is { } write)
                return write.Kv;
            if (response.Events is [.., var last] && !response.Fragment && last.Kv.ModRevision >= through) return null;
            if (response.Events.Count > 0) lastEvent = Ambient.Time.GetTimestamp();
            if (Ambient.Time.GetElapsedTime(lastEvent) > source.Timeout) break;
        }
        throw Interrupted($"it did not deliver revision {through}");
    }

    /// <summary>
    /// Yields the responses of a watch. It yields <see cref="Idle"/> before each wait and after each second of waiting.
    /// The sequence ends only with a response that has a compaction revision.
    /// </summary>
    /// <remarks>
    /// Some etcd releases silently omit the deletions that occurred at the compaction revision. To detect this, the
    /// method requires that the revision before the watch's start revision is still readable, and it treats a gap in
    /// the received revisions as a compaction.
    /// </remarks>
    /// <exception cref="CommandException">The watch was interrupted or refused.</exception>
    public async IAsyncEnumerable<WatchResponse> ReadAsync(WatchCreateRequest request,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var newest = request.StartRevision - 1;
        if (await IsReadableAsync(newest, cancellationToken))
        {
            await foreach (var response in WatchAsync(request, cancellationToken))
            {
                if (response.CompactRevision > 0 || !TryAdvance(ref newest, response)) break;
                yield return response;
            }
        }
        yield return new WatchResponse { CompactRevision = newest + 1 };
    }

    /// <summary>Moves <paramref name="newest"/> past the events, and returns false if they skip a revision.</summary>
    internal static bool TryAdvance(ref long newest, WatchResponse response)
    {
        foreach (var change in response.Events)
        {
            if (change.Kv.ModRevision > newest + 1) return false;
            newest = change.Kv.ModRevision;
        }
        return true;
    }

    /// <summary>
    /// Returns the exception for an interrupted watch, which may be retried, and switches to another endpoint for the
    /// retry.
    /// </summary>
    public CommandException Interrupted(string reason)
    {
        source.FailOver();
        return new CommandException(ExitCode.Unavailable, $"the watch on etcd was interrupted: {reason}");
    }

    private async Task<bool> IsReadableAsync(long revision, CancellationToken cancellationToken)
    {
        try
        {
            await source.GetAsync([EtcdSource.Unbounded], revision, cancellationToken);
            return true;
        }
        catch (SourceCompactedException)
        {
            return false;
        }
    }

    private async IAsyncEnumerable<WatchResponse> WatchAsync(WatchCreateRequest request,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        (request.Key, request.RangeEnd, request.Fragment) = (EtcdSource.Unbounded, EtcdSource.Unbounded, true);
        using var call = await source.OpenWatchStreamAsync(cancellationToken);
        for (var next = NextAsync(call, request, cancellationToken); ; next = NextAsync(call, null, cancellationToken))
        {
            while (!next.IsCompleted)
            {
                yield return Idle;
                await ((Task)next.WaitAsync(IdleInterval, Ambient.Time, cancellationToken))
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellationToken.ThrowIfCancellationRequested();
            }
            var (response, failure) = await next;
            cancellationToken.ThrowIfCancellationRequested();
            if (response is null) throw Interrupted(failure);
            if (response is { Canceled: true, CompactRevision: 0 })
                throw new CommandException(ExitCode.Error, $"etcd refused to watch all keys: {response.CancelReason}");
            yield return response;
        }
    }

    /// <summary>
    /// Reads the next response. A failure is returned instead of thrown, because the caller may never await the last
    /// call.
    /// </summary>
    private static async Task<(WatchResponse? Response, string Failure)> NextAsync(
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, WatchCreateRequest? create,
        CancellationToken cancellationToken)
    {
        try
        {
            if (create is not null)
                await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken);
            return await call.ResponseStream.MoveNext(cancellationToken)
                ? (call.ResponseStream.Current, "") : (null, "etcd closed the stream");
        }
        catch (RpcException e)
        {
            return (null, e.Status.DebugException?.GetBaseException().Message ?? e.Status.Detail);
        }
        catch (IOException e)
        {
            // gRPC does not translate a connection failure that happens during the write.
            return (null, e.GetBaseException().Message);
        }
    }
}
