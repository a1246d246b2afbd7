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
    private const int SilentIntervalsMax = 3;
    private const uint SilenceMillisecondsMin = 2000;

    private KvRange _interval = interval;
    /// <summary>
    /// The revision up to which all events have been delivered. It is null until a watch without a start revision is
    /// established.
    /// </summary>
    private ulong? _revision = revision;
    private bool _wasEstablished;
    private bool _followsFailure;

    /// <summary>The revision up to which all events have been delivered, or 0 if it is not yet known.</summary>
    public ulong Revision => _revision ?? 0;

    /// <summary>Runs until the watch is cancelled or fails with a non-transient error.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await FollowAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The consumer has stopped the watch, so there is no error to report.
            return;
        }
        catch (Exception e)
        {
            session.Fail(e is KvException
                ? e : new KvInternalException($"watch: {e.Message}", KvOutcome.NotApplied, e));
        }
    }

    /// <summary>Is called by the attempt when the node has established the watch.</summary>
    public void Established(ResponseHeader header)
    {
        _revision ??= header.Revision;
        if (_wasEstablished) return;
        _wasEstablished = true;
        session.Established(new WatchPosition(_interval, header.RangeId, _revision.Value));
    }

    /// <summary>Is called by the attempt when the node has sent a bookmark.</summary>
    public void Bookmarked(ResponseHeader header)
    {
        if (header.Revision < _revision)
        {
            session.Fail(
                new KvInternalException($"watch: a node went back from revision {_revision} to {header.Revision}"));
            return;
        }
        _revision = header.Revision;
        // The bookmark is skipped while the consumer still has buffered items. It receives a later bookmark instead.
        if (session.Buffer.IsEmpty)
            session.Buffer.Add(new WatchItem(new WatchPosition(_interval, header.RangeId, header.Revision), [], 0));
    }

    /// <summary>
    /// Is called by the attempt with new events. Returns false if the attempt must stop, for example because the buffer
    /// is full.
    /// </summary>
    public bool Happened(ResponseHeader header, IReadOnlyList<KvWatchEvent> events, int bytes)
    {
        if (events.Count > 0 && events[0].Revision <= _revision)
        {
            session.Fail(
                new KvInternalException($"watch: a node delivered revision {events[0].Revision} after {_revision}"));
            return false;
        }
        _revision = header.Revision;
        return session.Buffer.Add(
            new WatchItem(new WatchPosition(_interval, header.RangeId, header.Revision), events, bytes));
    }

    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        var deadline = dispatcher.DeadlineAfter(session.Timeout);
        for (var attempts = 0; ; attempts++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = new Failure(ErrorCode.Unavailable, "no replica of the range is known");
            if (Aim(attempts) is { } place)
            {
                var attempt = new WatchAttempt(this, dispatcher, place);
                var outcome = await TryAsync(attempt, cancellationToken).ConfigureAwait(false);
                if (attempt.IsEstablished) attempts = 0;
                _followsFailure = outcome.Failure is not null;
                if (outcome.Failure is null)
                {
                    await session.Buffer.RoomAsync(cancellationToken).ConfigureAwait(false);
                    attempts = -1;
                    continue;
                }
                failure = outcome.Failure;
                if (!failure.IsTransient)
                    throw FailureTranslation.ToException(failure, $"watch: {failure.Message}", KvOutcome.NotApplied);
                if (failure.Range is { } moved) dispatcher.Topology.Learn(moved);
            }
            else if (dispatcher.MayRefuseAfter(attempts)
                && dispatcher.Topology.Current is { ClusterId.Length: > 0 } map && !map.HasKeyspace(session.Keyspace))
            {
                throw new KvNotFoundException($"watch: there is no keyspace '{session.Keyspace}'");
            }
            if (failure == Dispatcher.Disposed || (!_wasEstablished && dispatcher.Now >= deadline))
                throw Unavailable(failure);
            await PauseAsync(attempts, failure, _wasEstablished ? null : deadline, cancellationToken)
                .ConfigureAwait(false);
        }
    }

    private KvUnavailableException Unavailable(Failure last) => new(_wasEstablished ? $"watch: {last.Message}"
        : $"watch: not established within {FailureTranslation.Seconds(session.Timeout)}; last error: {last.Message}",
        KvOutcome.NotApplied, last.Cause) { Reason = last.Reason };

    /// <summary>
    /// Chooses the replica for an attempt. If the watched interval extends beyond the end of the range, this method
    /// also starts another RangeWatch for the remaining keys.
    /// </summary>
    private WatchRoute? Aim(int attempts)
    {
        if (dispatcher.Topology.Current.Find(session.Keyspace, _interval.Start.Memory.Span) is not { } route)
            return null;
        if (!_wasEstablished) session.CheckStartRevision();
        if (KeyIntervals.Behind(_interval, new KvBytes(route.End)) is { } rest)
        {
            session.Begin(rest, _revision);
            _interval = _interval with { End = new KvBytes(route.End) };
        }
        return PlaceOf(route, attempts);
    }

    private WatchRoute? PlaceOf(RangeRoute route, int attempts)
    {
        var node = dispatcher.Nearest.NodeForWatch(route.Group, attempts);
        return dispatcher.Paths.To(route.Group, node, attempts) is { } path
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
                if (outcome.Successor is null) return outcome;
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
            var limit = attempt.BookmarkMilliseconds == 0
                ? EstablishTimeout
                : TimeSpan.FromMilliseconds(SilenceMillisecondsMin + SilentIntervalsMax * attempt.BookmarkMilliseconds);
            try
            {
                return await attempt.Outcome.WaitAsync(limit, session.Time, cancellationToken).ConfigureAwait(false);
            }
            catch (TimeoutException) when (session.Time.GetElapsedTime(attempt.HeardAt) < limit)
            {
                // An update arrived during the wait, so the node is still responsive.
                continue;
            }
            catch (TimeoutException)
            {
                return new WatchOutcome(
                    new Failure(ErrorCode.Unavailable,
                        $"{attempt.Place.Connection.Address}: the watch received no update for "
                        + $"{FailureTranslation.Seconds(limit)}"));
            }
        }
    }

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
        Start = UnsafeByteOperations.UnsafeWrap(_interval.Start.Memory),
        End = UnsafeByteOperations.UnsafeWrap(_interval.End.Memory),
        Route = new Route { RangeId = route.RangeId, Epoch = route.Epoch },
        FromRevision = _revision is { } told ? told + 1 : 0,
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
