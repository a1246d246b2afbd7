using System.Diagnostics;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// Queues the attempts of one client that use a hot key. Their bodies run one at a time, in order of arrival, and
/// compatible attempts form one <see cref="SharedCommit"/>. Each commit waits for a <see cref="LeaderTurn"/> if other
/// clients use the key too. The queue affects only order and performance: the conditions of the commit provide the
/// isolation.
/// </summary>
internal sealed class TurnQueue(HotKeys table, KvKeyspace keyspace, List<KvBytes> keys, TimeProvider time)
{
    /// <summary>The number of intervals at which no further attempts share a reservation.</summary>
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

    private readonly LeaderTurns _leaderTurns = new(keyspace, time);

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
        // The queue starts within a transaction's body, but its commits belong to other transactions too.
        SelfConflicts.Watch(null);
        while (await TakeFirstAsync().ConfigureAwait(false) is { } first)
        {
            Activity.Current = first.Trace;
            SharedCommit? commit = null;
            try
            {
                var calls = new CommitCalls(keyspace, first.Run.Timeout, CancellationToken.None);
                using var leaderTurn = await TakeLeaderTurnAsync(first).ConfigureAwait(false);
                commit = await BeginAsync(first, calls).ConfigureAwait(false);
                await CollectAsync(first, commit).ConfigureAwait(false);
                await CommitAsync(commit, calls, leaderTurn).ConfigureAwait(false);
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
        return await _leaderTurns.TakeAsync(first).ConfigureAwait(false);
    }

    /// <summary>Starts a commit. If its first attempt needs a reservation, the retries behind it share that.</summary>
    private async Task<SharedCommit> BeginAsync(Turn first, CommitCalls calls)
    {
        if (!first.Reserves) return new SharedCommit(first);
        var (footprint, covered) = (first.Footprint.ToHashSet(), new HashSet<Turn>());
        lock (table.Gate)
        {
            foreach (var turn in _waiting.Take(first.Need == CommitRequirement.OwnCommit ? 0 : SharedCommit.MembersMax))
            {
                if (!turn.IsRetry || footprint.Count >= ReservedIntervalsEnough) break;
                footprint.UnionWith(turn.Footprint);
                covered.Add(turn);
            }
        }
        var reserving = calls.ReserveAsync(footprint, first.Attempt);
        await WatchAsync(reserving).ConfigureAwait(false);
        return new(first) { Reservation = await reserving.ConfigureAwait(false), Covered = covered };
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
        if (commit.TryAdd(finished)) return;
        Repeat(finished,
            turn.IsRetry || attempt.HasReadMetadata ? CommitRequirement.FirstPlace : CommitRequirement.Value);
    }

    private async Task CommitAsync(SharedCommit commit, CommitCalls calls, LeaderTurn? turn)
    {
        var members = commit.Members;
        bool isValid;
        try
        {
            var committing = calls.CommitAsync(commit.Reads, commit.Writes, commit.Fence, commit.Reservation, turn);
            await WatchAsync(committing).ConfigureAwait(false);
            isValid = await committing.ConfigureAwait(false);
        }
        catch (KvException e) when (e is { OutcomeUnknown: false, IsTransient: false })
        {
            // The members are retried in separate commits, to find out which member caused the error.
            if (members is [var only]) only.Turn.Fail(e);
            else foreach (var member in members.Reverse()) Repeat(member, CommitRequirement.OwnCommit);
            return;
        }

        if (members.Count == 0) return;
        lock (table.Gate)
        {
            var isContended = members.Count > 1 || _waiting.Count > 0 || !isValid || !commit.Reservation.IsEmpty
                || turn is { IsContended: true };
            if (isContended && keys.Exists(commit.Updates)) Heat();
        }
        if (isValid)
        {
            foreach (var member in members) member.Turn.Decide(TurnOutcome.Committed);
            return;
        }
        _leaderTurns.Conflicted();
        foreach (var member in members.Reverse()) Repeat(member, member.Turn.Need);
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
