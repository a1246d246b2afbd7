using KvStore.Node.Memory;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>
/// The node's watch worker. It reads published writes from the storage engine and delivers them to watches. In between,
/// it reads a few pages at a time for lagging watches, so that they catch up. Apply workers only wake this worker.
/// </summary>
internal sealed class WatchHub : NodeWorker
{
    private const int FeedPagesPerIteration = 64;
    private const int CatchUpStepsPerIteration = 4;
    private const int CatchUpPagesPerStep = 4;
    /// <summary>
    /// The number of watches that a node admits even while it is short of memory, because distributed locks depend on
    /// watches.
    /// </summary>
    private const int WatchesMaxWhenShort = 1000;
    /// <summary>The memory of a live watch without events, including its part of a stream.</summary>
    private const int BytesPerWatch = 2 << 10;
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);

    private readonly NodeOptions _options;
    private readonly ITimeSource _time;
    private readonly Func<NodeView> _view;
    private readonly Inbox<Work> _inbox;
    private readonly SortedDictionary<RangeId, RangeFeed> _feeds = [];
    /// <summary>The lagging watchers that are ready to read more. Each appears at most once.</summary>
    private readonly Queue<(RangeFeed Feed, Watcher Watcher)> _behind = new();
    private readonly List<(RangeFeed Feed, Watcher Watcher)> _wanting = [];
    /// <summary>Watches that have ended with events in their queues, which still count against the budget.</summary>
    private readonly List<Watch> _draining = [];
    private readonly WatchBudget _budget;
    private readonly MemoryPressure _memory;
    private MonotonicTime _nextTick;
    private long _count;
    private ulong _lastNumber;

    private readonly record struct Work(WorkKind Kind, Watcher? Watcher, GroupReplica? Replica = null,
        Revision Revision = default, NodeError? Error = null);

    private enum WorkKind { Add, Wake, Progress, EndAll }

    public WatchHub(NodeOptions options, MemoryPressure memory, ITimeSource time, Func<NodeView> view,
        NodeFailure failure)
        : base("watch", failure)
    {
        (_options, _memory, _time, _view) = (options, memory, time, view);
        _inbox = new Inbox<Work>(this);
        _budget = new WatchBudget(options.WatchQueueBytes, options.WatchQueueBytesMax, memory);
    }

    /// <summary>Watches that are open on this node.</summary>
    public long Count => Volatile.Read(ref _count);

    public int CountMax => _options.WatchesMax;

    /// <summary>An estimate of the memory of the watches and their queued events.</summary>
    public long Bytes => Count * BytesPerWatch + _budget.Bytes;

    /// <summary>Opens a watch on a range that the caller has obtained through a consistent read. Thread-safe.</summary>
    /// <exception cref="NodeException">The start revision is compacted or in the future, there are too many
    /// watches, or the replica lags.</exception>
    public Watch Open(WatchQuery query, IWatchSink sink, GroupReplica replica, OwnedRange owned)
    {
        // Refuse before confirming, because a client whose watch was confirmed may choose the same replica again.
        if (replica.Lag.Check(replica, _options, _time.Now) is { } lag) throw new NodeException(lag);
        if (Reads.OutdatedCluster.WatchRefusalIn(replica.Machine?.Role) is { } role) throw new NodeException(role);
        if (_memory.Level >= MemoryLevel.NearlyFull && Count >= WatchesMaxWhenShort)
            throw new NodeException(_memory.Error("further watches are refused; try again later or on another node"));
        if (Interlocked.Increment(ref _count) > _options.WatchesMax)
        {
            Interlocked.Decrement(ref _count);
            throw new NodeException(
                new NodeError(NodeErrorCode.ResourceExhausted,
                    $"this node has reached its limit of {_options.WatchesMax} watches (WatchesMax)")
                {
                    RetryAfter = TimeSpan.FromSeconds(1),
                });
        }
        try
        {
            var expires = _time.Now + RangeFeed.HoldMax;
            var cursor = WatchCursors.Open(query, owned);
            // The cursor is beyond the requested revision if a merge has skipped revisions for these keys.
            var first = query.From is { } from && from > cursor.Position ? from : cursor.Position.Next;
            var watch = new Watch(query, owned.Descriptor, first, sink, _budget)
            {
                NewestAtStart = query.From is null ? cursor.Position : owned.Store.Revision,
            };
            var watcher = new Watcher(watch, Interlocked.Increment(ref _lastNumber), cursor, expires);
            watch.Watcher = watcher;
            watch.Woken = () => _inbox.Post(new Work(WorkKind.Wake, watcher));
            watch.BookmarkRequested = revision => WantProgress(watch, revision);
            _inbox.Post(new Work(WorkKind.Add, watcher, replica));
            return watch;
        }
        catch (Exception failure)
        {
            Interlocked.Decrement(ref _count);
            // The store may have been replaced or removed since the caller's read.
            if (ReadFailures.Translate(replica, failure) is { } error) throw new NodeException(error);
            throw;
        }
    }

    /// <summary>Requests a bookmark as soon as the watch has reached this revision. Thread-safe.</summary>
    public void WantProgress(Watch watch, Revision revision) =>
        _inbox.Post(new Work(WorkKind.Progress, watch.Watcher, Revision: revision));

    /// <summary>
    /// Ends all watches during a graceful shutdown, so that their consumers move to another node. Thread-safe.
    /// </summary>
    public void EndAll(NodeError error) => _inbox.Post(new Work(WorkKind.EndAll, null, Error: error));

    protected override MonotonicTime? RunIteration()
    {
        var now = _time.Now;
        foreach (var work in _inbox.Drain()) Do(work, now);
        if (_feeds.Count == 0) return null;
        var isTick = now >= _nextTick;
        if (isTick)
        {
            _nextTick = now + TickInterval;
            ShareBudget();
        }
        var isDone = true;
        foreach (var feed in _feeds.Values.ToArray())
        {
            if (Follow(feed, now) is { } store) isDone &= Read(feed, store, null, now);
            if (isTick) Tick(feed, now);
            if (feed.Watchers.Count == 0) Drop(feed);
        }
        CatchUp(now);
        SendRequestedBookmarks(now);
        return isDone && _behind.Count == 0 ? _nextTick : now;
    }

    protected override void Abandon(NodeError error)
    {
        foreach (var work in _inbox.Drain())
            if (work.Kind == WorkKind.Add) End(null, work.Watcher!, error);
        foreach (var feed in _feeds.Values.ToArray()) EndAll(feed, error);
        _feeds.Clear();
    }

    private void Do(Work work, MonotonicTime now)
    {
        switch (work.Kind)
        {
            case WorkKind.Add:
                Add(work.Watcher!, work.Replica!, now);
                break;
            case WorkKind.Wake when FeedOf(work.Watcher!) is { } feed:
                if (work.Watcher!.Watch.IsClosed) Forget(feed, work.Watcher);
                else if (work.Watcher.State == WatcherState.Starved) Enqueue(feed, work.Watcher);
                break;
            case WorkKind.Progress when FeedOf(work.Watcher!) is { } feed:
                if (work.Watcher!.ProgressWanted is null) _wanting.Add((feed, work.Watcher));
                if (work.Watcher.ProgressWanted is not { } wanted || wanted < work.Revision)
                    work.Watcher.ProgressWanted = work.Revision;
                break;
            case WorkKind.EndAll:
                foreach (var feed in _feeds.Values) EndAll(feed, work.Error!);
                break;
        }
    }

    private RangeFeed? FeedOf(Watcher watcher) =>
        watcher.State == WatcherState.Gone ? null : _feeds.GetValueOrDefault(watcher.Watch.Range.Id);

    private void Add(Watcher watcher, GroupReplica replica, MonotonicTime now)
    {
        var range = watcher.Watch.Range;
        if (watcher.Watch.IsClosed)
        {
            End(null, watcher, new NodeError(NodeErrorCode.Unavailable, "the watch was cancelled"));
            return;
        }
        if (!_feeds.TryGetValue(range.Id, out var feed))
        {
            replica.Watching = this;
            // Make the write to Watching visible before the feed reads the range's revision, so that every write
            // published after that revision wakes this worker.
            Interlocked.MemoryBarrier();
            _feeds.Add(range.Id, feed = new RangeFeed(range));
        }
        else if (feed.Range.Epoch != range.Epoch)
        {
            // The new watch has a different range epoch than the existing feed, so end that feed's watches and replace
            // it. The next call of Follow checks whether the new feed's epoch is the range's current epoch.
            EndAll(feed,
                new NodeError(NodeErrorCode.EpochNotMatch,
                    $"range {range.Id} has epoch {range.Epoch}, not {feed.Range.Epoch}")
                {
                    Range = range, Keyspace = _view().Map?.Find(range.Keyspace)?.Name,
                });
            feed.Detach();
            _feeds[range.Id] = feed = new RangeFeed(range);
        }
        watcher.LastSentAt = now;
        feed.Add(watcher);
        Enqueue(feed, watcher);
    }

    private void Enqueue(RangeFeed feed, Watcher watcher)
    {
        watcher.State = WatcherState.Behind;
        if (watcher.IsQueued) return;
        watcher.IsQueued = true;
        _behind.Enqueue((feed, watcher));
    }

    /// <summary>
    /// Returns the store that the feed should read, or null if there is none. Ends the feed's watches if the range's
    /// epoch has changed, or if the replica has stopped or has been out of date for too long.
    /// </summary>
    private RangeReader? Follow(RangeFeed feed, MonotonicTime now)
    {
        var view = _view();
        var replica = view.Find(feed.Range.Group);
        if (replica is null || replica.StoppedReason is not null)
        {
            EndAll(feed,
                replica?.StoppedError()
                    ?? new NodeError(NodeErrorCode.NotLeader, $"this node has no replica of group {feed.Range.Group}"));
            return null;
        }
        if (replica.Lag.Check(replica, _options, now) is { } lag)
        {
            EndAll(feed, lag);
            return null;
        }
        if (replica.Machine is not { } machine)
        {
            feed.Detach();
            return null;
        }
        var owned = machine.Owned.Find(feed.Range.Id);
        if (owned is null || owned.Descriptor.Epoch != feed.Range.Epoch)
        {
            EndAll(feed, RangeOwnershipErrors.Refusal(replica, owned, new RangeRoute(feed.Range.Id, feed.Range.Epoch),
                view.Map));
            return null;
        }
        var refusal = owned.IsMigrating
            ? Reads.MigrationAccessGuard.Migrating() : Reads.OutdatedCluster.WatchRefusalIn(machine.Role);
        if (refusal is null) return owned.Store;
        EndAll(feed, refusal);
        return null;
    }

    /// <summary>
    /// Reads more writes for a lagging watcher, or for the feed if <paramref name="watcher"/> is null. Returns false if
    /// more work remains, or if the store was closed and the next iteration must look for its replacement.
    /// </summary>
    private bool Read(RangeFeed feed, RangeReader store, Watcher? watcher, MonotonicTime now)
    {
        try
        {
            if (watcher is not null) return CatchUp(feed, watcher, now);
            if (!feed.IsAttachedTo(store)) Attach(feed, store);
            return feed.Advance(FeedPagesPerIteration, now);
        }
        catch (Exception gone) when (gone is SnapshotEndedException or ObjectDisposedException)
        {
            feed.Detach();
            return false;
        }
        catch (NodeException noMemory)
        {
            if (watcher is null) EndAll(feed, noMemory.Error);
            else End(feed, watcher, noMemory.Error);
            return true;
        }
        catch (RecordCorruptException corruption)
        {
            _view().Find(feed.Range.Group)?.ReportCorruption(corruption);
            EndAll(feed, new NodeError(NodeErrorCode.Unavailable, corruption.Message));
            return true;
        }
        catch (IOException failure)
        {
            EndAll(feed,
                new NodeError(NodeErrorCode.Unavailable,
                    $"range {feed.Range.Id} cannot be read on this node: {failure.Message}"));
            return true;
        }
    }

    private void Attach(RangeFeed feed, RangeReader store)
    {
        feed.Attach(store);
        foreach (var watcher in feed.Watchers)
            if (watcher.State == WatcherState.Behind) Enqueue(feed, watcher);
    }

    private void CatchUp(MonotonicTime now)
    {
        for (var steps = Math.Min(CatchUpStepsPerIteration, _behind.Count); steps > 0; steps--)
        {
            var (feed, watcher) = _behind.Dequeue();
            watcher.IsQueued = false;
            if (watcher.State != WatcherState.Behind || feed.Store is not { } store) continue;
            Read(feed, store, watcher, now);
            if (watcher.State == WatcherState.Behind && feed.IsAttached) Enqueue(feed, watcher);
        }
    }

    private bool CatchUp(RangeFeed feed, Watcher watcher, MonotonicTime now)
    {
        try
        {
            feed.CatchUp(watcher, CatchUpPagesPerStep, now);
        }
        catch (CompactedException gone)
        {
            End(feed, watcher, WatchCursors.Compacted(watcher.Position.Next, gone.Compacted));
        }
        catch (Exception ended) when (ended is SnapshotEndedException or ObjectDisposedException
            && watcher.Reader is { Cursor.HasEnded: true })
        {
            // Close the cursor, because it has kept history from being discarded for too long. The watcher later
            // resumes from its position, unless that revision has been compacted by then.
            watcher.DropReader();
        }
        return true;
    }

    /// <summary>
    /// While the budget is exhausted, ends the watches whose consumers have stopped reading. Once the budget has room
    /// again, resumes the watches that were waiting for it.
    /// </summary>
    private void ShareBudget()
    {
        var isExhausted = _budget.IsExhausted;
        _draining.RemoveAll(watch => watch.IsEmpty || (isExhausted && watch.TryDiscardStalled()));
        foreach (var feed in _feeds.Values)
        {
            if (isExhausted)
                foreach (var stalled in feed.Watchers.Where(each => each.Watch.TryDiscardStalled()).ToList())
                    Forget(feed, stalled);
            if (_budget.IsExhausted) continue;
            foreach (var watcher in feed.Watchers)
                if (watcher.State == WatcherState.Starved && watcher.Watch.TryResumeEmpty()) Enqueue(feed, watcher);
        }
    }

    private void Tick(RangeFeed feed, MonotonicTime now)
    {
        var mayReport = _view().Find(feed.Range.Group) is { } replica && feed.ObserveProgress(replica);
        foreach (var watcher in feed.Watchers)
        {
            if (watcher.Reader is not null && now >= watcher.ReaderExpires) watcher.DropReader();
            if (mayReport && now - watcher.LastSentAt >= _options.WatchBookmarkInterval && watcher.Watch.IsEmpty)
                Bookmark(feed, watcher, now);
        }
    }

    private void SendRequestedBookmarks(MonotonicTime now) => _wanting.RemoveAll(entry =>
    {
        var (feed, watcher) = entry;
        if (watcher.State == WatcherState.Gone) return true;
        if (!feed.IsAttached || feed.PositionOf(watcher) < watcher.ProgressWanted) return false;
        watcher.ProgressWanted = null;
        Bookmark(feed, watcher, now);
        return true;
    });

    private static void Bookmark(RangeFeed feed, Watcher watcher, MonotonicTime now)
    {
        watcher.LastSentAt = now;
        watcher.Watch.Add(
            new WatchBatch(WatchBatchKind.Bookmark, [], feed.PositionOf(watcher)) { Bytes = BookmarkBytes });
    }

    private const int BookmarkBytes = 64;

    private void EndAll(RangeFeed feed, NodeError error)
    {
        foreach (var watcher in feed.Watchers.ToArray()) End(feed, watcher, error);
    }

    private void End(RangeFeed? feed, Watcher watcher, NodeError error)
    {
        if (!watcher.Watch.IsEmpty) _draining.Add(watcher.Watch);
        watcher.Watch.Add(
            new WatchBatch(WatchBatchKind.Ended, [],
                feed is { IsAttached: true } ? feed.PositionOf(watcher) : watcher.Position, error)
            {
                Bytes = BookmarkBytes,
            });
        Forget(feed, watcher);
    }

    private void Forget(RangeFeed? feed, Watcher watcher)
    {
        if (watcher.State == WatcherState.Gone) return;
        Interlocked.Decrement(ref _count);
        feed?.Remove(watcher);
        watcher.State = WatcherState.Gone;
        watcher.DropReader();
    }

    private void Drop(RangeFeed feed)
    {
        feed.Detach();
        _feeds.Remove(feed.Range.Id);
        if (_feeds.Values.All(other => other.Range.Group != feed.Range.Group)
            && _view().Find(feed.Range.Group) is { } replica)
            replica.Watching = null;
    }
}
