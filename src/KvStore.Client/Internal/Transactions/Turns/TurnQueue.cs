using System.Diagnostics;
using Google.Protobuf;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// Queues the attempts of one client that use a hot key. Their bodies run one at a time, in order of arrival, and
/// compatible attempts form one <see cref="SharedCommit"/>. Each commit waits for a <see cref="LeaderTurn"/> if other
/// clients use the key too. The queue affects only order and performance: the conditions of the commit provide the
/// isolation.
/// </summary>
internal sealed class TurnQueue(HotKeys table, KvKeyspace keyspace, List<KvBytes> keys, TimeProvider time)
{
    /// <summary>
    /// The size limit of a reservation, in intervals. Once it is reached, the keys of further waiting attempts are not
    /// added to the reservation.
    /// </summary>
    private const int ReservedIntervalsEnough = 1000;

    /// <summary>How long a key is still treated as contended after the last sign of contention.</summary>
    private static readonly TimeSpan CoolingTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long a batched commit accepts further attempts. This limits how long slow transactions can delay the
    /// attempts that have already finished.
    /// </summary>
    private static readonly TimeSpan AdmissionTime = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long a body or a call may block the queue before the waiting attempts are dismissed and run on their own.
    /// This prevents a deadlock if the body waits for one of those attempts, and keeps their timeouts from adding up
    /// during an outage.
    /// </summary>
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(1);

    private readonly ReservationPolicy _policy = new();
    private readonly LeaderTurns _leaderTurns = new(keyspace, time);

    /// <summary>
    /// The keys of the attempt that last joined a commit. The next attempts probably use the same keys.
    /// </summary>
    private IEnumerable<KvRange> _usualFootprint = [];

    // The table's lock guards the following fields.
    private readonly LinkedList<Turn> _waiting = [];
    private TaskCompletionSource? _arrival;
    private long? _heatedAt;
    private bool _isClosed;

    /// <summary>Whether the key was contended recently. The caller must hold the table's lock.</summary>
    public bool IsHot => TimeUntilCool > TimeSpan.Zero;

    private TimeSpan TimeUntilCool => _heatedAt is { } at ? CoolingTime - time.GetElapsedTime(at) : TimeSpan.Zero;

    /// <summary>Marks the key as contended now. The caller must hold the table's lock.</summary>
    public void Heat() => _heatedAt = time.GetTimestamp();

    /// <summary>Appends a turn to the queue. The caller must hold the table's lock.</summary>
    public void Add(Turn turn)
    {
        _waiting.AddLast(turn);
        _arrival?.TrySetResult();
    }

    /// <summary>
    /// Runs and commits the waiting attempts until the queue is closed. Errors are reported to the affected attempts
    /// instead of being thrown.
    /// </summary>
    public async Task ServeAsync()
    {
        while (await TakeFirstAsync().ConfigureAwait(false) is { } first)
        {
            Activity.Current = first.Trace;
            SharedCommit? commit = null;
            try
            {
                var calls = new CommitCalls(keyspace, first.Run.Timeout, CancellationToken.None);
                using var leaderTurn = await TakeLeaderTurnAsync(first).ConfigureAwait(false);
                (var reservation, commit) = await BeginAsync(first, calls, leaderTurn).ConfigureAwait(false);
                await CollectAsync(first, commit).ConfigureAwait(false);
                var wasTakenOver = await CommitAsync(commit, calls, reservation).ConfigureAwait(false);
                if (!wasTakenOver && !reservation.IsEmpty)
                    await WatchAsync(calls.ReleaseAsync(reservation, first.Key)).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // All members fail with the commit's error, including an unknown outcome.
                foreach (var member in commit?.Members ?? []) member.Turn.Fail(e);
                first.Fail(e);
                Close();
            }
        }
    }

    private async Task<LeaderTurn?> TakeLeaderTurnAsync(Turn first)
    {
        lock (table.Gate)
        {
            // If the key was never contended, do not ask the leader for a turn. The queue then holds only increments
            // that do not read the key, and those cannot conflict.
            if (_heatedAt is null) return null;
        }
        // A retry reads only committed values, because its conflict may have been caused by reading a value from
        // another client's unfinished commit.
        var source = first is { ReadsOnlyValue: true, Conflicts: 0 } && !_policy.Reserves(first) && !first.IsLastAttempt
            ? ValueSource.StoredOrPending : ValueSource.Stored;
        return await _leaderTurns.TakeAsync(first, source).ConfigureAwait(false);
    }

    private async Task<(ByteString Reservation, SharedCommit Commit)> BeginAsync(Turn first, CommitCalls calls,
        LeaderTurn? leaderTurn)
    {
        if (!_policy.Reserves(first)) return (ByteString.Empty, new SharedCommit(first, null, leaderTurn));
        List<Turn> next;
        lock (table.Gate)
        {
            next = [.. _waiting.Take(first.Need == CommitRequirement.OwnCommit ? 0 : SharedCommit.MembersMax - 1)
                .TakeWhile(turn => turn.Need != CommitRequirement.OwnCommit)];
        }
        var footprint = first.Footprint.ToHashSet();
        foreach (var more in next.Select(turn => turn.Footprint).Prepend(_usualFootprint))
            footprint.UnionWith(more.Take(Math.Max(0, ReservedIntervalsEnough - footprint.Count)));
        var intervals = KeyIntervals.Union(footprint);
        var reserving = calls.ReserveAsync(intervals, first.Conflicts);
        await WatchAsync(reserving).ConfigureAwait(false);
        var reservation = await reserving.ConfigureAwait(false);
        if (reservation.IsEmpty) _policy.Suspend();
        return (reservation, new SharedCommit(first, reservation.IsEmpty ? null : intervals, leaderTurn));
    }

    private async Task CollectAsync(Turn first, SharedCommit commit)
    {
        var started = time.GetTimestamp();
        for (var turn = first; turn is not null;
             turn = time.GetElapsedTime(started) < AdmissionTime ? TakeAdmitted(commit) : null)
        {
            var cancellation = turn.Run.Cancellation;
            Task finishing = turn.Finished.WaitAsync(StallTimeout, time, cancellation);
            if (!turn.TryStart(commit)) continue;
            await finishing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellation.IsCancellationRequested) turn.Decide(TurnOutcome.Dismissed);
            else if (turn.Finished.IsCompleted) Collect(await turn.Finished.ConfigureAwait(false), commit);
            else
            {
                turn.Decide(TurnOutcome.Dismissed);
                Close();
            }
        }
    }

    private void Collect(FinishedAttempt finished, SharedCommit commit)
    {
        var (turn, attempt, _) = finished;
        _leaderTurns.Observe(attempt);
        // If the attempt used keys outside the commit's reservation, run it again. An attempt that is already a retry
        // is not repeated for this reason, because a body that uses different keys each time would never finish.
        if (!turn.IsRetry && !turn.IsLastAttempt && !commit.Covers(attempt.ContestableKeys))
        {
            _policy.Suspend();
            Repeat(finished, turn.Need);
        }
        else if (commit.TryAdd(finished)) _usualFootprint = attempt.Footprint;
        else Repeat(finished, turn.IsRetry || attempt.HasReadMetadata
            ? CommitRequirement.FirstPlace : CommitRequirement.Value);
    }

    /// <returns>Whether a commit has reached the nodes, and so has released the reservation.</returns>
    private async Task<bool> CommitAsync(SharedCommit commit, CommitCalls calls, ByteString reservation)
    {
        var members = commit.Members;
        bool isValid;
        try
        {
            var committing = calls.CommitAsync(commit.Reads, commit.Writes, commit.Fence, reservation,
                commit.LeaderTurn);
            await WatchAsync(committing).ConfigureAwait(false);
            isValid = await committing.ConfigureAwait(false);
        }
        catch (KvException e) when (e is { OutcomeUnknown: false, IsTransient: false })
        {
            // The members are retried in separate commits, to find out which member caused the error.
            if (members is [var only]) only.Turn.Fail(e);
            else foreach (var member in members.Reverse()) Repeat(member, CommitRequirement.OwnCommit);
            return false;
        }

        if (members.Count == 0) return false;
        lock (table.Gate)
        {
            var isContended = members.Count > 1 || _waiting.Count > 0 || !isValid || !reservation.IsEmpty
                || commit.LeaderTurn is { IsContended: true };
            if (isContended && keys.Exists(commit.Updates)) Heat();
        }
        if (isValid)
        {
            _policy.Committed();
            foreach (var member in members) member.Turn.Decide(TurnOutcome.Committed);
        }
        else
        {
            _policy.Conflicted();
            _leaderTurns.Conflicted();
            foreach (var member in members.Reverse()) Repeat(member, member.Turn.Need);
        }
        return !commit.Reads.IsEmpty || !commit.Writes.IsEmpty;
    }

    /// <summary>Reports a conflict, and puts the next attempt at the head of the queue.</summary>
    private void Repeat(FinishedAttempt finished, CommitRequirement need)
    {
        Turn? next = null;
        lock (table.Gate)
        {
            if (!_isClosed && !finished.Turn.IsLastAttempt)
                _waiting.AddFirst(next = finished.Turn.ForNextAttempt(need, finished.Attempt.Footprint));
        }
        finished.Turn.Decide(TurnOutcome.Conflicted, next);
    }

    /// <summary>Waits until a call has succeeded or failed, and closes the queue if the call stalls.</summary>
    private async Task WatchAsync(Task call)
    {
        await call.WaitAsync(StallTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!call.IsCompleted) Close();
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <returns>The next turn, or null when the queue has been closed.</returns>
    private async ValueTask<Turn?> TakeFirstAsync()
    {
        while (true)
        {
            Task arrival;
            TimeSpan left;
            lock (table.Gate)
            {
                left = TimeUntilCool;
                // Close the queue once the key is no longer contended, because its readers can then run without
                // queuing. If the key was never contended, the queue only batches increments, and stays open until it
                // is empty.
                if (left <= TimeSpan.Zero && (_heatedAt is not null || _waiting.Count == 0)) Close();
                if (_isClosed) return null;
                if (TakeAdmitted(null) is { } turn) return turn;
                arrival = (_arrival = new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }
            await arrival.WaitAsync(left + TimeSpan.FromMilliseconds(1), time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Removes and returns the oldest waiting attempt. Returns null if there is none, or if that attempt cannot join
    /// the given commit.
    /// </summary>
    private Turn? TakeAdmitted(SharedCommit? commit)
    {
        lock (table.Gate)
        {
            if (_waiting.First?.Value is not { } turn || commit?.Admits(turn) == false) return null;
            _waiting.RemoveFirst();
            return turn;
        }
    }

    /// <summary>
    /// Closes the queue. The waiting attempts then run and commit on their own, and later transactions no longer find
    /// this queue.
    /// </summary>
    private void Close()
    {
        lock (table.Gate)
        {
            if (_isClosed) return;
            _isClosed = true;
            table.Remove(keyspace.Name, keys);
            foreach (var turn in _waiting) turn.Decide(TurnOutcome.Dismissed);
            _waiting.Clear();
        }
    }
}
