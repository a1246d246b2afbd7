using Google.Protobuf;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// The part of a watch that lies in one range: finds a node that serves it, and another one when that fails, always
/// behind the last revision that it was told.
/// </summary>
internal sealed class WatchPart(WatchSession session, Dispatcher dispatcher, KvRange interval, ulong? revision)
{
    /// <summary>A node that has not begun the watch by then is left for another one.</summary>
    private static readonly TimeSpan EstablishTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ProbeAgeMax = TimeSpan.FromSeconds(10);
    private const int SilentIntervalsMax = 3;
    private const uint SilenceMillisecondsMin = 2000;

    private KvRange _interval = interval;
    /// <summary>All events up to here were handed on; null: not begun yet, from now on.</summary>
    private ulong? _revision = revision;
    private bool _wasEstablished;
    private bool _followsFailure;

    /// <summary>For the attempt: all events up to this revision were handed on.</summary>
    public ulong Revision => _revision ?? 0;

    /// <summary>Until the watch is cancelled, or ends with a failure that no other node would change.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            await FollowAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The consumer has gone; whoever asked for that knows.
            return;
        }
        catch (Exception e)
        {
            session.Fail(e is KvException
                ? e : new KvInternalException($"watch: {e.Message}", KvOutcome.NotApplied, e));
        }
    }

    /// <summary>From the attempt: the node has begun.</summary>
    public void Established(ResponseHeader header)
    {
        _revision ??= header.Revision;
        if (_wasEstablished) return;
        _wasEstablished = true;
        session.Established(new WatchPosition(_interval, header.RangeId, _revision.Value));
    }

    /// <summary>From the attempt.</summary>
    public void Bookmarked(ResponseHeader header)
    {
        if (header.Revision < _revision)
        {
            session.Fail(
                new KvInternalException($"watch: a node went back from revision {_revision} to {header.Revision}"));
            return;
        }
        _revision = header.Revision;
        // A consumer that is still busy with events learns of the next one.
        if (session.Buffer.IsEmpty)
            session.Buffer.Add(new WatchItem(new WatchPosition(_interval, header.RangeId, header.Revision), [], 0));
    }

    /// <summary>From the attempt. False: the consumer has enough for now.</summary>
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
    /// Chooses the replica for an attempt. The keys beyond the end of the range become a part of their own.
    /// </summary>
    private WatchPlace? Aim(int attempts)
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

    private WatchPlace? PlaceOf(RangeRoute route, int attempts)
    {
        var node = dispatcher.Nearest.NodeForWatch(route.Group, attempts);
        return dispatcher.Paths.To(route.Group, node, attempts) is { } path
            ? new WatchPlace(route, node, path.Connection, path.IsForwarded ? route.Group.GroupId : null) : null;
    }

    /// <summary>Runs an attempt, and then each successor that takes over from it.</summary>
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
        // The better replica may be the one that has just failed, so the watch does not return there at once.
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
                // Something came meanwhile.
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
    /// The current replica serves the watch until the better one has accepted it, because that one may have compacted
    /// the position that the current one still holds.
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
        // A successor that takes over at this very moment ends as interrupted, and the watch resumes as usual.
        if (!current.Outcome.IsCompleted || (await current.Outcome.ConfigureAwait(false)).Successor != successor)
            successor.Close();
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
