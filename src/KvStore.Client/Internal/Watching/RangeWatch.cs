using Google.Protobuf;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// The part of a watch that lies in one range. It finds a node that serves the range and fails over to another node
/// after an error, always resuming after the last revision that it received.
/// </summary>
internal sealed class RangeWatch(WatchSession session, Dispatcher dispatcher, KvRange interval, ulong? revision)
{
    /// <summary>How long a node has to establish the watch before another node is tried.</summary>
    private static readonly TimeSpan EstablishTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ProbeAgeMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan JoinRetryPause = TimeSpan.FromSeconds(1);
    private const int SilentIntervalsMax = 3;
    private const uint SilenceMillisecondsMin = 2000;

    // It is not disposed, because another part may stop this one at any time.
    private readonly CancellationTokenSource _stopped = new();
    private ulong _revision = revision ?? 0;
    /// <summary>False until a watch without a start revision is established.</summary>
    private bool _hasRevision = revision is not null;
    private bool _followsFailure;
    /// <summary>The place that the next attempt avoids because the last attempt has failed there.</summary>
    private WatchRoute? _failedAt;
    /// <summary>Whether other parts watch keys of the same range, as they do after a merge.</summary>
    private bool _sharesRange;
    /// <summary>The last buffered item, if it is a bookmark.</summary>
    private WatchItem? _bookmark;
    /// <summary>When <see cref="KvWatchOptions.OutageMax"/> is over, if no update has followed a failure.</summary>
    private long? _outageEnd;

    /// <summary>The watched keys. Only <see cref="WatchParts"/> changes them.</summary>
    public KvRange Interval { get; set; } = interval;

    /// <summary>Whether the part's start is a part of the watch's first position.</summary>
    public bool IsInitial { get; init; }

    /// <summary>While the part is joining others, the replica for its only attempt. Otherwise null.</summary>
    public WatchRoute? JoinsAt { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The replica that accepted the part last, or null if none has.</summary>
    public WatchRoute? Place { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>The revision up to which all events have been buffered, or 0 if it is not yet known.</summary>
    public ulong Revision { get => Volatile.Read(ref _revision); private set => Volatile.Write(ref _revision, value); }

    public bool IsStopped => _stopped.IsCancellationRequested;

    private bool IsOpening => IsInitial && Place is null;

    /// <summary>Runs until the part is stopped or fails with a non-transient error.</summary>
    public async Task RunAsync()
    {
        try
        {
            await FollowAsync(_stopped.Token).ConfigureAwait(false);
        }
        catch (Exception) when (IsStopped)
        {
            // The consumer has stopped the watch or another part has replaced this one, so its failure is irrelevant.
            return;
        }
        catch (Exception e)
        {
            session.Fail(e is KvException
                ? e : new KvInternalException($"watch: {e.Message}", KvOutcome.NotApplied, e));
        }
    }

    /// <summary>Makes <see cref="RunAsync"/> return. It runs no continuation, so the caller may hold a lock.</summary>
    public void Stop() => _ = _stopped.CancelAsync();

    /// <summary>
    /// Is called by the attempt when the node has established the watch. The header's revision is beyond the requested
    /// one if a merge has skipped revisions for these keys.
    /// </summary>
    public void Established(ResponseHeader header, WatchRoute place)
    {
        var (wasOpening, reached) = (IsOpening, Math.Max(Revision, header.Revision));
        var position = new WatchPosition(Interval, header.RangeId, reached);
        // Reaching a new range counts as progress. Reconnecting does not, because the replica may deliver nothing.
        var isNewRange = (Place?.Route.RangeId, Place?.Route.Epoch) != (place.Route.RangeId, place.Route.Epoch);
        if (isNewRange) _outageEnd = null;
        if (wasOpening) session.Established(position);
        else if (isNewRange || reached > Revision) AddBookmark(position);
        (Revision, _hasRevision, _sharesRange) = (reached, true, session.Parts.KeysIn(place) != Interval);
        Place = place;
        JoinOthers(TimeSpan.Zero);
    }

    /// <summary>Is called by the attempt when the node has sent a bookmark.</summary>
    public void Bookmarked(ResponseHeader header)
    {
        if (header.Revision < Revision)
        {
            session.Fail(
                new KvInternalException($"watch: a node went back from revision {Revision} to {header.Revision}"));
            return;
        }
        AddBookmark(new WatchPosition(Interval, header.RangeId, header.Revision));
        Advance(header.Revision);
    }

    /// <summary>
    /// Is called by the attempt with new events. Returns false if the attempt must stop, for example because the buffer
    /// is full.
    /// </summary>
    public bool Happened(ResponseHeader header, IReadOnlyList<KvWatchEvent> events, int bytes)
    {
        if (events.Count > 0 && events[0].Revision <= Revision)
        {
            session.Fail(
                new KvInternalException($"watch: a node delivered revision {events[0].Revision} after {Revision}"));
            return false;
        }
        _bookmark = null;
        var hasRoom = session.Buffer.Add(
            new WatchItem(new WatchPosition(Interval, header.RangeId, header.Revision), events, bytes));
        Advance(header.Revision);
        return hasRoom;
    }

    private void AddBookmark(WatchPosition position)
    {
        if (_bookmark?.Position.Interval != position.Interval || !session.Buffer.TryAdvance(_bookmark, position))
            session.Buffer.Add(_bookmark = new WatchItem(position, [], 0));
    }

    /// <summary>Call it after the update has been buffered, because another part may start at this revision.</summary>
    private void Advance(ulong reached)
    {
        (Revision, _outageEnd) = (reached, null);
        JoinOthers(JoinRetryPause);
    }

    private void JoinOthers(TimeSpan pause)
    {
        if (_sharesRange) session.Parts.Join(Place!, pause);
        else if (JoinsAt is not null && session.Parts.TryReplaceOthers(this)) JoinsAt = null;
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        var openingEnd = dispatcher.DeadlineAfter(session.Timeout);
        Task<KeyspaceLookup>? lookup = null;
        for (var attempts = 0; ; attempts++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = new Failure(ErrorCode.Unavailable, "no replica of the range is known");
            if (Aim(attempts) is { } place)
            {
                var attempt = new WatchAttempt(this, dispatcher, place);
                var outcome = await TryAsync(attempt, cancellationToken).ConfigureAwait(false);
                if (JoinsAt is not null)
                {
                    session.Parts.Discard(this);
                    return;
                }
                if (attempt.IsEstablished) attempts = 0;
                _followsFailure = outcome.Failure is not null;
                if (outcome.Failure is null)
                {
                    await session.Buffer.RoomAsync(cancellationToken).ConfigureAwait(false);
                    attempts = -1;
                    continue;
                }
                // An established watch belongs to one keyspace, and ends with it.
                failure = !IsOpening ? outcome.Failure
                    : dispatcher.Denials.Confirm(outcome.Failure, place.Route, ref lookup);
                // The HTTP API cannot move to another site, but its caller can.
                if (!failure.IsTransient
                    || (failure.Reason == KvErrorReason.Standby && dispatcher.Connections.Only is not null))
                    throw FailureTranslation.ToException(failure, $"watch: {failure.Message}", KvOutcome.NotApplied);
                if (failure.Range is { } moved) dispatcher.Topology.Learn(moved);
            }
            else if (dispatcher.Denials.ExplainMissing(session.Keyspace, attempts, ref lookup) is { } missing)
            {
                failure = missing.IsTransient ? missing
                    : throw FailureTranslation.ToException(missing, $"watch: {missing.Message}", KvOutcome.NotApplied);
            }
            if (session.Options.OutageMax is { } outageMax) _outageEnd ??= dispatcher.DeadlineAfter(outageMax);
            var deadline = IsOpening ? openingEnd : _outageEnd;
            if ((failure == Dispatcher.Disposed && dispatcher.IsDisposed) || dispatcher.Now >= deadline)
                throw Unavailable(failure);
            await PauseAsync(attempts, failure, deadline, cancellationToken).ConfigureAwait(false);
        }
    }

    private KvUnavailableException Unavailable(Failure last) => new(!IsOpening ? $"watch: {last.Message}"
        : $"watch: not established within {FailureTranslation.Seconds(session.Timeout)}; last error: {last.Message}",
        KvOutcome.NotApplied, last.Cause) { Reason = last.Reason };

    /// <summary>
    /// Chooses the replica for an attempt. If the watched interval extends beyond the end of the range, this method
    /// also starts another RangeWatch for the remaining keys.
    /// </summary>
    private WatchRoute? Aim(int attempts)
    {
        if (JoinsAt is not null) return JoinsAt;
        if (dispatcher.Topology.Current.Find(session.Keyspace, Interval.Start.Memory.Span) is not { } route)
            return null;
        if (IsOpening) session.CheckStartRevision();
        if (KeyIntervals.Behind(Interval, new KvBytes(route.End)) is { } rest)
        {
            // The start of an established part already covers the rest. The rest's own start must not replace it in
            // the first position, because the consumer may not have received the events in between.
            if (IsOpening) session.AwaitFurtherPart();
            session.Parts.Split(this,
                new RangeWatch(session, dispatcher, rest, _hasRevision ? Revision : null) { IsInitial = IsOpening });
        }
        var place = PlaceOf(route, attempts, _failedAt);
        if (_failedAt is not null && place is not null)
            Log.WatchFailsOver(dispatcher.Log, route.Group.GroupId, _failedAt.Node, place.Node);
        _failedAt = null;
        return place;
    }

    private WatchRoute? PlaceOf(RangeRoute route, int attempts, WatchRoute? avoided = null)
    {
        var node = dispatcher.Nearest.NodeForWatch(route.Group, attempts, avoided?.Node ?? 0);
        // Choosing another replica does not help if the endpoint that relays the watch has failed.
        avoided?.Connection.Reachability.Avoid();
        // A node that has failed the watch as its replica would probably fail it as a relay too.
        var failed = avoided is { RelayedGroup: null } ? avoided.Connection : null;
        return dispatcher.Paths.To(route.Group, node, attempts, failed) is { } path
            ? new WatchRoute(route, node, path.Connection, path.IsForwarded ? route.Group.GroupId : null) : null;
    }

    /// <summary>Runs a watch attempt, and then each attempt at a better replica that takes over the watch.</summary>
    private async Task<WatchOutcome> TryAsync(WatchAttempt attempt, CancellationToken cancellationToken)
    {
        try
        {
            attempt.Open(Request(attempt.Place.Route));
            while (true)
            {
                var outcome = await AwaitOutcomeAsync(attempt, cancellationToken).ConfigureAwait(false);
                if (outcome.Failure?.Code is ErrorCode.Unavailable or ErrorCode.DeadlineExceeded)
                    _failedAt = attempt.Place;
                if (outcome.Successor is null) return outcome;
                Ambient.Sometimes("a watch moves to a better replica");
                Log.WatchMoved(dispatcher.Log, attempt.Place.Route.Group.GroupId, attempt.Place.Node,
                    outcome.Successor.Place.Node);
                attempt = attempt.Close()!;
            }
        }
        finally
        {
            attempt.Close()?.Close();
        }
    }

    private async Task<WatchOutcome> AwaitOutcomeAsync(WatchAttempt attempt, CancellationToken cancellationToken)
    {
        // After a failure, wait before the first move to a better replica, because the preferred replica may be the one
        // that has just failed.
        for (var mayMove = !_followsFailure; ; mayMove = true)
        {
            if (mayMove && !attempt.Outcome.IsCompleted) _ = MoveToBetterReplicaAsync(attempt);
            var limit = SilenceMax(attempt);
            // The silence began with the last update, not with this wait. A timer counts whole milliseconds.
            var left = TimeSpan.FromMilliseconds(
                Math.Max(1, Math.Ceiling((limit - session.Time.GetElapsedTime(attempt.HeardAt)).TotalMilliseconds)));
            try
            {
                return await attempt.Outcome.WaitAsync(left, session.Time, cancellationToken).ConfigureAwait(false);
            }
            catch (TimeoutException) when (session.Time.GetElapsedTime(attempt.HeardAt) < SilenceMax(attempt))
            {
                // An update arrived during the wait. If it established the watch, it has also changed the limit.
                continue;
            }
            catch (TimeoutException)
            {
                var silence = new Failure(ErrorCode.Unavailable,
                    $"{attempt.Place.Connection.Address}: the watch received no update for "
                    + $"{FailureTranslation.Seconds(limit)}");
                Log.WatchIsSilent(dispatcher.Log, attempt.Place.Connection.Address,
                    session.Time.GetElapsedTime(attempt.HeardAt), attempt.BookmarkMilliseconds);
                attempt.CloseSilentRelay(limit, silence);
                return new WatchOutcome(silence);
            }
        }
    }

    private static TimeSpan SilenceMax(WatchAttempt attempt) => attempt.BookmarkMilliseconds == 0
        ? EstablishTimeout
        : TimeSpan.FromMilliseconds(SilenceMillisecondsMin + SilentIntervalsMax * attempt.BookmarkMilliseconds);

    /// <summary>
    /// Moves the watch to a healthier or nearer replica. The current replica keeps serving the watch until the new
    /// replica has accepted it, because the new replica may already have compacted the watch's position.
    /// </summary>
    private async Task MoveToBetterReplicaAsync(WatchAttempt current)
    {
        var (route, node, _, relayedGroup) = current.Place;
        if (relayedGroup is not null
            || !await dispatcher.Nearest.ShouldLeaveAsync(route.Group, node, ProbeAgeMax).ConfigureAwait(false)
            || PlaceOf(route, attempts: 0) is not { } better || better.Node == node
            || current.PrepareMove() is not { } request)
            return;
        var successor = new WatchAttempt(this, dispatcher, better, current);
        successor.Open(request);
        await Task.WhenAny(current.Outcome, successor.Outcome, Task.Delay(EstablishTimeout, session.Time))
            .ConfigureAwait(false);
        successor.CloseUnlessEstablished();
    }

    public WatchCreate Request(RangeRoute route) => new()
    {
        Start = UnsafeByteOperations.UnsafeWrap(Interval.Start.Memory),
        End = UnsafeByteOperations.UnsafeWrap(Interval.End.Memory),
        Route = new Route { RangeId = route.RangeId, Epoch = route.Epoch },
        FromRevision = _hasRevision ? Revision + 1 : 0,
        AllowFuture = session.Options.AllowFutureRevision,
        Previous = session.Options.Previous == KvWatchPrevious.Include,
        NoPuts = (session.Options.Kinds & KvWatchKinds.Puts) == 0,
        NoDeletes = (session.Options.Kinds & KvWatchKinds.Deletes) == 0,
    };

    private async Task PauseAsync(int attempts, Failure failure, long? deadline, CancellationToken cancellationToken)
    {
        var refreshed = await dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        if (refreshed is { IsClusterReplaced: true })
            throw FailureTranslation.ToException(refreshed, $"watch: {refreshed.Message}", KvOutcome.NotApplied);
        if (refreshed is null && attempts == 0 && failure.RetryAfter == TimeSpan.Zero) return;
        await dispatcher.PauseAsync(attempts, failure, deadline, cancellationToken).ConfigureAwait(false);
    }
}
