using Grpc.Core;
using KvStore.Protocol.V1;
using KvEntryMessage = KvStore.Protocol.V1.KeyValue;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// One registration of a watch at one node. It forwards the node's updates to its <see cref="RangeWatch"/>, and
/// completes with the reason why the registration ended.
/// </summary>
/// <param name="predecessor">The earlier attempt, which keeps delivering events until this attempt is established. At
/// most one of the two accesses the <see cref="RangeWatch"/> at a time.</param>
internal sealed class WatchAttempt(RangeWatch part, Dispatcher dispatcher, WatchRoute place,
    WatchAttempt? predecessor = null) : IWatchListener
{
    private const int EventOverheadBytes = 200;
    private const int IdleCapacityMax = 4;
    private readonly Lock _gate = new();
    private readonly TaskCompletionSource<WatchOutcome> _outcome =
        new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<KvWatchEvent> _events = [];
    private int _bytes;
    private long _heardAt = dispatcher.Now;
    private uint _bookmarkMilliseconds;
    private bool _isOver;
    private (NodeWatchStream Line, ulong Id)? _registration;
    /// <summary>The revision up to which the preceding attempt has delivered all events.</summary>
    private ulong _delivered;

    public WatchRoute Place => place;

    public Task<WatchOutcome> Outcome => _outcome.Task;

    /// <summary>Whether the node has confirmed the creation of the watch.</summary>
    public bool IsEstablished { get; private set; }

    /// <summary>The timestamp of the last update from the node.</summary>
    public long HeardAt => Volatile.Read(ref _heardAt);

    /// <summary>The interval at which the node sends bookmarks, or 0 until the watch is established.</summary>
    public uint BookmarkMilliseconds => Volatile.Read(ref _bookmarkMilliseconds);

    /// <summary>Sends the request. A failure becomes the outcome.</summary>
    public void Open(WatchCreate request)
    {
        if (place.Connection.BackoffFailure is { } resting)
        {
            Lost(resting);
            return;
        }
        try
        {
            // Store the registration under the lock. The first update may arrive immediately and cause another thread
            // to close this attempt, which needs the registration.
            lock (_gate) _registration = place.Connection.Watches.Add(request, this, place.RelayedGroup);
        }
        catch (Exception e) when (e is RpcException or ObjectDisposedException or InvalidOperationException)
        {
            Lost(e is ObjectDisposedException ? Dispatcher.Disposed : FailureReader.Read(e, place.Connection.Address));
        }
    }

    /// <summary>Ignores all further updates and cancels the watch at the node. Returns the successor, if any.</summary>
    public WatchAttempt? Close()
    {
        End(WatchOutcome.Interrupted);
        if (_registration is var (line, id)) line.Remove(id);
        return _outcome.Task.Result.Successor;
    }

    /// <summary>
    /// Prepares to move the watch to another replica. Returns the request to send to that replica, or null if this
    /// attempt has ended. If the watch has no start revision yet, no events can be lost, so this method simply ends the
    /// attempt. Otherwise the attempt keeps running during the move, even if its node has not confirmed it yet. That
    /// node may already be retaining history for the watch that all other replicas have compacted.
    /// </summary>
    public WatchCreate? PrepareMove()
    {
        lock (_gate)
        {
            if (_isOver) return null;
            if (part.Request(place.Route) is { FromRevision: > 0 } request) return request;
            End(WatchOutcome.Interrupted);
            return null;
        }
    }

    /// <summary>
    /// Closes this attempt unless it has already taken over the watch from the attempt on the previous replica. A
    /// closed attempt can no longer take over.
    /// </summary>
    public void CloseUnlessEstablished()
    {
        lock (_gate)
        {
            if (IsEstablished) return;
            End(WatchOutcome.Interrupted);
        }
        Close();
    }

    /// <summary>
    /// Closes a relayed stream on which nothing has arrived for the given time. Its replica may be frozen, and only a
    /// new stream is relayed to another one.
    /// </summary>
    public void CloseSilentRelay(TimeSpan silence, Failure failure)
    {
        if (place.RelayedGroup is not null && _registration is var (line, _)
            && dispatcher.Elapsed(line.HeardAt) >= silence)
            line.End(failure);
    }

    public void Lost(Failure failure) => End(new WatchOutcome(failure));

    public void Updated(WatchUpdate update)
    {
        Volatile.Write(ref _heardAt, dispatcher.Now);
        lock (_gate)
        {
            if (_isOver || part.IsStopped) return;
            switch (update.UpdateCase)
            {
                case WatchUpdate.UpdateOneofCase.Created when predecessor?.HandOver(this) == false:
                    End(WatchOutcome.Interrupted);
                    break;
                case WatchUpdate.UpdateOneofCase.Created:
                    if (predecessor is not null) _delivered = part.Revision;
                    predecessor = null;
                    IsEstablished = true;
                    Volatile.Write(ref _bookmarkMilliseconds, update.Created.BookmarkIntervalMs);
                    part.Established(update.Header, place);
                    break;
                case WatchUpdate.UpdateOneofCase.Events:
                    Gather(update);
                    break;
                case WatchUpdate.UpdateOneofCase.Bookmark when update.Header.Revision >= _delivered:
                    part.Bookmarked(update.Header);
                    break;
                case WatchUpdate.UpdateOneofCase.Ended:
                    Lost(update.Ended.Error is { } error
                        ? Failure.From(error) : new Failure(ErrorCode.Unavailable, "the node closed the watch"));
                    break;
            }
        }
    }

    private bool HandOver(WatchAttempt successor) => End(WatchOutcome.Interrupted with { Successor = successor });

    /// <summary>Ends the attempt with the given outcome. Returns false if it had already ended.</summary>
    private bool End(WatchOutcome outcome)
    {
        lock (_gate)
        {
            _isOver = true;
            return _outcome.TrySetResult(outcome);
        }
    }

    private void Gather(WatchUpdate update)
    {
        foreach (var happened in update.Events.Events)
        {
            if (happened.Kv.ModRevision <= _delivered) continue;
            _bytes += EventOverheadBytes + happened.CalculateSize();
            _events.Add(
                new KvWatchEvent(happened.Deleted ? KvWatchEventKind.Delete : KvWatchEventKind.Put, Entry(happened.Kv),
                    happened.Previous is { } previous ? Entry(previous) : null) { Cause = CauseOf(happened.Cause) });
        }
        if (update.Events.More || update.Header.Revision <= _delivered) return;
        var (events, bytes) = (_events.ToArray(), _bytes);
        _events.Clear();
        if (_events.Capacity > IdleCapacityMax) _events.Capacity = 0;
        _bytes = 0;
        if (!part.Happened(update.Header, events, bytes)) End(WatchOutcome.Interrupted);
    }

    internal static KvDeletionCause CauseOf(DeletionCause cause) => cause switch
    {
        DeletionCause.Expired => KvDeletionCause.Expired,
        DeletionCause.LeaseEnded => KvDeletionCause.LeaseEnded,
        _ => KvDeletionCause.None,
    };

    private static KvEntry Entry(KvEntryMessage kv) =>
        new(new KvBytes(kv.Key.Memory), new KvBytes(kv.Value.Memory), kv.CreateRevision, kv.ModRevision, kv.Version,
            new KvLeaseId(kv.Lease));
}

/// <summary>
/// The reason why a watch attempt ended. The failure is null if the attempt ended because the consumer fell behind or
/// the watch moved to a better replica.
/// </summary>
internal sealed record WatchOutcome(Failure? Failure)
{
    public static readonly WatchOutcome Interrupted = new((Failure?)null);

    /// <summary>The attempt at a better replica that has taken over.</summary>
    public WatchAttempt? Successor { get; init; }
}
