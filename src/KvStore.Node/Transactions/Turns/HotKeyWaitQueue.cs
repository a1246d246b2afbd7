using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node.Transactions.Turns;

/// <summary>
/// The queue of transactions that wait for their turn to update one contended key. Only the <c>GroupCalls</c> worker
/// uses it.
/// </summary>
/// <remarks>
/// A transaction's turn ends when its commit is proposed. The next waiter starts at once if it can use the values that
/// the pending commits will store, so that several commits share a consensus round. Otherwise it starts when the
/// outcomes of those commits are known. If one pending commit fails, all commits behind it fail too. The queue
/// therefore allows more pending commits only after a series of consecutive successes.
/// </remarks>
internal sealed class HotKeyWaitQueue(KeyspaceId keyspace, ByteString key, ITimeSource time)
{
    private const int SuccessesPerPendingCommit = 4;
    private const int PendingCommitsMax = 32;
    private const int WriteLeadMax = 8;

    private readonly LinkedList<HotKeyAccessRequest> _waiters = [];

    /// <summary>The commits that have been proposed but not decided, oldest first.</summary>
    private readonly List<HotKeyCommit> _pending = [];
    private HotKeyAccessRequest? _holder;
    private MonotonicTime _grantedAt, _expiresAt;
    private int _successes = SuccessesPerPendingCommit;

    /// <summary>The number of recent commits that wrote the key, minus the number that only read it.</summary>
    private int _writeLead;

    public KeyspaceId Keyspace => keyspace;

    public ByteString Key => key;

    public required GroupReplica Replica { get; set; }

    public int WaiterCount => _waiters.Count;

    public bool IsEmpty => _holder is null && _waiters.Count == 0 && _pending.Count == 0;

    /// <summary>
    /// Whether the majority of recent commits wrote the key. Readers alone must not keep a key contended, because they
    /// can run concurrently.
    /// </summary>
    public bool IsContended => _writeLead > 0;

    public void Add(HotKeyAccessRequest turn)
    {
        if (!IsEmpty) turn.Conflict = ConflictWithHolder();
        turn.QueuedAt = time.Now;
        _waiters.AddLast(turn);
    }

    /// <summary>Removes a turn whose caller has left, whether it is waiting or has been granted.</summary>
    public void Release(HotKeyAccessRequest turn)
    {
        if (_holder == turn) EndTurn();
        else if (_waiters.Remove(turn)) turn.Cancel();
    }

    /// <summary>
    /// Passes the turn to the next waiter after the holder has proposed its commit, unless the turn has already
    /// expired.
    /// </summary>
    public void HandOn(HotKeyCommit commit)
    {
        if (_holder?.Id != commit.Turn) return;
        EndTurn();
        _writeLead = Math.Clamp(_writeLead + (commit.WritesKey ? 1 : -1), 0, WriteLeadMax);
        _pending.Add(commit);
        // Process the outcome now if it was reported before this method was called.
        if (commit.IsDecided) Settle(commit);
    }

    public void Settle(HotKeyCommit commit)
    {
        if (!_pending.Remove(commit)) return;
        _successes = commit.HasSucceeded ? Math.Min(_successes + 1, SuccessesPerPendingCommit * PendingCommitsMax) : 0;
    }

    public void GrantNext(MonotonicTime expiresAt)
    {
        if (_holder is not null || _waiters.First?.Value is not { } next || PendingValuesFor(next) is not { } values)
            return;
        _waiters.RemoveFirst();
        (_holder, _grantedAt, _expiresAt) = (next, time.Now, expiresAt);
        next.Grant(new HotKeyAccessGrant(next.Id, IsContended, values));
    }

    public void Expire(MonotonicTime now)
    {
        if (now >= _expiresAt) EndTurn();
        foreach (var late in _waiters.Where(waiter => now > waiter.Deadline).ToList())
        {
            _waiters.Remove(late);
            late.Fail(new NodeError(NodeErrorCode.DeadlineExceeded,
                "the deadline passed while earlier transactions had their turns on the key"));
        }
    }

    public void Abandon(NodeError error)
    {
        EndTurn();
        foreach (var waiter in _waiters) waiter.Fail(error);
        _waiters.Clear();
        _pending.Clear();
    }

    private void EndTurn()
    {
        if (_holder is null) return;
        var now = time.Now;
        LockConflict? conflict = null;
        foreach (var waiter in _waiters)
        {
            var waited = now - (waiter.QueuedAt > _grantedAt ? waiter.QueuedAt : _grantedAt);
            if (waited > waiter.LongestWait)
                (waiter.Conflict, waiter.LongestWait) = (conflict ??= ConflictWithHolder(), waited);
        }
        _holder.End();
        _holder = null;
    }

    private LockConflict ConflictWithHolder() =>
        new(keyspace, key.Memory, Kind: null, default) { Owner = _holder?.Origin };

    /// <returns>The values that the pending commits will store for the keys that the waiter asked for, or null if the
    /// waiter must wait until more of these commits have finished.</returns>
    private Dictionary<ByteString, ByteString>? PendingValuesFor(HotKeyAccessRequest waiter)
    {
        if (_pending.Count == 0) return [];
        if (waiter.PendingKeys.Count == 0 || _pending.Count > _successes / SuccessesPerPendingCommit) return null;
        // If a pending commit spans groups, allow at most two pending commits. Such commits take their key locks one
        // after another, so further commits would only wait for the locks.
        if (_pending.Count > 1 && _pending.Exists(commit => commit.SpansGroups)) return null;
        Dictionary<ByteString, ByteString> values = [];
        foreach (var commit in _pending)
        {
            if (commit.Values is not { } written) return null;
            foreach (var wanted in waiter.PendingKeys)
            {
                if (!written.TryGetValue(wanted, out var value)) continue;
                if (value is null) return null;
                values[wanted] = value;
            }
        }
        return values;
    }
}
