using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Measures;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;

namespace KvStore.Node.Transactions;

/// <summary>
/// Takes key locks that belong to no transaction and expire automatically. They are taken in the same group order as
/// the locks of transactions. Any node can take them, whether or not it is a leader. Thread-safe.
/// </summary>
public sealed class KeyLockOperations
{
    private readonly Func<ClusterMap?> _map;
    private readonly GroupCalls _calls;
    private readonly Participants _participants;
    private readonly AttemptIds _ids;
    private readonly HandOffWaits _handOffWaits;
    private readonly LockOwners _owners;
    private readonly ITimeSource _time;

    internal KeyLockOperations(Func<ClusterMap?> map, GroupCalls calls, Participants participants, AttemptIds ids,
        HandOffWaits handOffWaits, LockOwners owners, ITimeSource time)
    {
        (_map, _calls, _participants, _ids) = (map, calls, participants, ids);
        (_handOffWaits, _owners, _time) = (handOffWaits, owners, time);
    }

    /// <summary>
    /// Locks the keys against other writers until a transaction with the reservation's token takes the locks over, or
    /// for one second at most. Calls wait for locked keys in order of arrival.
    /// </summary>
    /// <exception cref="NodeException">The keys are invalid, or could not be locked before the deadline.</exception>
    public Task<KeyReservation> ReserveAsync(KeyspaceId keyspace, IReadOnlyList<KeySpan> keys,
        MonotonicTime deadline) => ReserveAsync(keyspace, keys, deadline, trace: null);

    internal Task<KeyReservation> ReserveAsync(KeyspaceId keyspace, IReadOnlyList<KeySpan> keys,
        MonotonicTime deadline, CallTrace? trace) =>
        FollowMovesAsync(() => TryReserveAsync(keyspace, keys, deadline, trace), deadline);

    private async Task<KeyReservation> TryReserveAsync(KeyspaceId keyspace, IReadOnlyList<KeySpan> keys,
        MonotonicTime deadline, CallTrace? trace)
    {
        var plan = Plan(keyspace, keys);
        var lifetime = _calls.RoundTrips.Stretch(KeyLockTimeouts.ReservationLifetime, plan.Parts.Count);
        var done = NewCompletion<KeyReservation>();
        _calls.Post(() =>
        {
            var id = _ids.NextWithoutCoordinator();
            if (trace is not null) _owners.AddReservation(id, trace.Origin);
            var token = ReservationToken.Of(id, plan.Parts.Select(part => part.Group));
            var attempt = new TransactionAttempt(plan, id);
            var steps = plan.Parts.Select((part, i) => new Step(part.Group, attempt, i,
                () => attempt.PrepareReservation(i, token, Microseconds(lifetime)), trace)).ToList();
            Lock(steps, 0, deadline, error =>
            {
                if (error is not null) done.SetException(new NodeException(error));
                else done.SetResult(new KeyReservation(token.ToByteArray(), TimeLeft(lifetime, steps[0].LockedAt)));
            });
        });
        return await done.Task;
    }

    /// <summary>Releases a reservation that no transaction will take over.</summary>
    public void Release(KeyReservation reservation)
    {
        ArgumentNullException.ThrowIfNull(reservation);
        Release(ByteString.CopyFrom(reservation.Token), except: []);
    }

    /// <summary>The same as the other overload, for one keyspace and with the usual lifetime of the locks.</summary>
    public Task<IReadOnlyList<RevisionUnderSharedLocks>?> ReadRevisionsAsync(KeyspaceId keyspace,
        IReadOnlyList<KeySpan> keys,
        MonotonicTime deadline) =>
        ReadRevisionsAsync([keyspace], _ => keys, KeyLockTimeouts.SnapshotLifetime, deadline);

    /// <summary>
    /// Takes shared locks on the keys in each keyspace, records the revision of each range, and releases the locks.
    /// Together, the revisions form a consistent snapshot of these keys. They are ordered by keyspace and then by key.
    /// </summary>
    /// <returns>Null if a lock expired before the last one was taken. The caller should try again.</returns>
    /// <exception cref="NodeException">The keys are invalid, or could not be locked before the deadline.</exception>
    public Task<IReadOnlyList<RevisionUnderSharedLocks>?> ReadRevisionsAsync(IReadOnlyList<KeyspaceId> keyspaces,
        Func<KeyspaceId, IReadOnlyList<KeySpan>> keysOf, TimeSpan lockLifetime, MonotonicTime deadline) =>
        FollowMovesAsync(() => TryReadRevisionsAsync(keyspaces, keysOf, lockLifetime, deadline), deadline);

    /// <summary>Plans the locks again whenever one of their ranges is closed or has moved.</summary>
    private async Task<T> FollowMovesAsync<T>(Func<Task<T>> attempt, MonotonicTime deadline)
    {
        while (true)
        {
            var map = _map();
            try
            {
                return await attempt();
            }
            catch (NodeException e) when (e.Error.Code == NodeErrorCode.EpochNotMatch)
            {
                if (map is null || !await _handOffWaits.AwaitNewerMapAsync(_map, map, deadline))
                    throw new NodeException(e.Error with { Code = NodeErrorCode.Unavailable });
            }
        }
    }

    private async Task<IReadOnlyList<RevisionUnderSharedLocks>?> TryReadRevisionsAsync(
        IReadOnlyList<KeyspaceId> keyspaces,
        Func<KeyspaceId, IReadOnlyList<KeySpan>> keysOf, TimeSpan lockLifetime, MonotonicTime deadline)
    {
        var plans = keyspaces.Distinct().Order().Select(each => Plan(each, keysOf(each))).ToList();
        if (plans.Count == 0) return [];
        lockLifetime = _calls.RoundTrips.Stretch(lockLifetime, plans.Sum(plan => plan.Parts.Count));
        var done = NewCompletion<bool>();
        var steps = new List<Step>();
        _calls.Post(() =>
        {
            foreach (var plan in plans)
            {
                var attempt = new TransactionAttempt(plan, _ids.NextWithoutCoordinator());
                steps.AddRange(plan.Parts.Select((part, i) => new Step(part.Group, attempt, i,
                    () => attempt.PrepareSnapshot(i, Microseconds(lockLifetime)))));
            }
            Lock(steps, 0, deadline, error =>
            {
                if (error is not null) done.SetException(new NodeException(error));
                else Release(steps, done.SetResult);
            });
        });
        if (!await done.Task) return null;
        return
        [
            .. steps.SelectMany(step => step.Attempt.Revisions(step.Part))
                .Select(each => new RevisionUnderSharedLocks(each.Range, each.Revision))
                .OrderBy(each => each.Range.Keyspace.Value)
                .ThenBy(each => each.Range.Start,
                    Comparer<ReadOnlyMemory<byte>>.Create((a, b) => a.Span.SequenceCompareTo(b.Span))),
        ];
    }

    internal MonotonicTime Now => _time.Now;

    internal void Release(ByteString token, IEnumerable<GroupId> except)
    {
        var command = new GroupCommand { ReleaseReservation = new() { Token = token } };
        foreach (var group in ReservationToken.GroupsOf(token).Except(except))
            if (_map()?.Find(group) is not null) _participants.Call(group, command);
    }

    private TransactionPlan Plan(KeyspaceId keyspace, IReadOnlyList<KeySpan> keys)
    {
        var map = _map() ?? throw Error(NodeErrorCode.Unavailable, "this node has no cluster map yet");
        if (keys.Count == 0) throw Error(NodeErrorCode.InvalidArgument, "intervals: at least one is required");
        if (KeyspaceRules.IsGone(map, keyspace)) throw PendingDenials.Vanished();

        try
        {
            return TransactionPlan.ForIntervals(keys.Select(span => span.ToGet()), keyspace, map.Ranges,
                CommandLimits.Frozen(map.Find(keyspace) is { IsEtcd: true }, map.ClusterVersion));
        }
        catch (TransactionRefusedException e)
        {
            // The plan validates the intervals as if they were a transaction's operations.
            throw Error(NodeErrorCode.InvalidArgument,
                e.Refusal is { Code: RefusalCode.InSuccess, Arguments: [var index, { Value: Refusal cause }] }
                    ? $"intervals[{index.Value}].{cause.Message}" : e.Message);
        }
    }

    private void Lock(List<Step> steps, int next, MonotonicTime deadline, Action<NodeError?> completed)
    {
        var step = steps[next];
        var (command, sent) = (step.Prepare(), _time.Now);
        _participants.Call(step.Group, command, deadline, (result, error) =>
        {
            step.Trace?.Stages.Add(_participants.StagesOf(step.Group, command.PreparePart, sent, result, error));
            if (error is not null || result.Status != CommandStatus.Ok)
            {
                Release(steps[..(next + 1)], static _ => { });
                var refusal = Participants.Refusal(step.Group, result, error);
                completed(error is null && result.Status == CommandStatus.EpochNotMatch
                    ? refusal with { Code = NodeErrorCode.EpochNotMatch } : refusal);
                return;
            }
            step.Attempt.Prepared(step.Part, result);
            step.LockedAt = _time.Now;
            if (next + 1 < steps.Count) Lock(steps, next + 1, deadline, completed);
            else completed(null);
        });
    }

    /// <summary>Releases the locks, and reports whether all groups still held them, so that none had expired.</summary>
    private void Release(List<Step> steps, Action<bool> completed)
    {
        var (left, wereHeld) = (steps.Count, true);
        foreach (var step in steps)
        {
            _participants.Call(step.Group, step.Attempt.Release(step.Part), (result, error) =>
            {
                wereHeld &= error is null && result.HasChanged;
                if (--left == 0) completed(wereHeld);
            });
        }
    }

    private TimeSpan TimeLeft(TimeSpan lifetime, MonotonicTime lockedAt) => TimeSpan.FromTicks(
        Math.Max(TimeSpan.TicksPerMillisecond, (lifetime - (_time.Now - lockedAt)).Ticks));

    private static ulong Microseconds(TimeSpan time) => (ulong)time.TotalMicroseconds;

    private static TaskCompletionSource<T> NewCompletion<T>() =>
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    private static NodeException Error(NodeErrorCode code, string message) => new(new NodeError(code, message));

    /// <summary>The locks of one keyspace in one group.</summary>
    private sealed record Step(GroupId Group, TransactionAttempt Attempt, int Part, Func<GroupCommand> Prepare,
        CallTrace? Trace = null)
    {
        public MonotonicTime LockedAt { get; set; }
    }
}
