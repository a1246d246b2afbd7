using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// The client sessions of a group. A session is always removed together with all its results. It expires when its TTL
/// has passed in group time since its last write. Sessions are also evicted, least recently used first, when their
/// total size exceeds <see cref="BytesMax"/>. Both happen at the same entry on every replica. Named sessions (see
/// <see cref="NamedSessions"/>) have a separate limit and are never evicted, because a retry would open such a session
/// again and be applied twice.
/// </summary>
internal sealed class SessionTable(StateHasher hash)
{
    /// <summary>
    /// The default limit on the total size of the sessions. An OpenSession command can change the limit.
    /// </summary>
    public const ulong BytesMaxDefault = 64UL << 20;

    /// <summary>
    /// The deadline queue may contain sessions that have ended. It is rebuilt when its length exceeds twice the number
    /// of live sessions plus this constant.
    /// </summary>
    private const int EndedDeadlinesMax = 1024;

    private readonly Dictionary<SessionId, ClientSession> _sessions = [];
    /// <summary>
    /// The named sessions, and the copies of sessions that arrived with a range. Each is valid only for its range, and
    /// expires independently.
    /// </summary>
    private readonly Dictionary<(SessionId, RangeId), ClientSession> _arrived = [];
    /// <summary>
    /// Each live session is queued once, at its deadline or an earlier one. Ended sessions are skipped when they reach
    /// the head of the queue.
    /// </summary>
    private readonly PriorityQueue<ClientSession, ulong> _deadlines = new();
    private readonly List<ClientSession> _expired = [];
    private readonly SessionList _evictable = new(), _named = new();
    private readonly NamedSessionSpace _namedSpace = new();
    /// <summary>The size of the large results of named sessions.</summary>
    private long _largeBytes;

    public int Count => _sessions.Count + _arrived.Count;
    public long Bytes { get; private set; }
    /// <summary>
    /// The limit on the total size of the sessions. It is replicated state, set by the most recent OpenSession.
    /// </summary>
    public ulong BytesMax { get; private set; } = BytesMaxDefault;

    private long NamedBytesMax => (long)(BytesMax / 2);

    /// <summary>Whether a named session may store a result. Their limit is half that of the other sessions.</summary>
    public bool HasRoomFor(SessionId named) => _namedSpace.HasRoomFor(named.User, NamedBytesMax);

    public void Open(SessionId id, ulong timeToLive, ulong bytesMax, ulong now)
    {
        Invariant.That(!_sessions.ContainsKey(id));
        if (bytesMax != 0) BytesMax = bytesMax;
        Insert(new ClientSession(id, timeToLive, now));
        hash.Change(StateChangeKind.SessionOpened, id.Group.Value, id.Index, timeToLive);
    }

    public ClientSession OpenNamed(SessionId id, RangeId range, ulong now, RoutingKeys keys)
    {
        var session = new ClientSession(id, NamedSessions.TimeToLiveMicroseconds, now) { Range = range, Keys = keys };
        Insert(session);
        hash.Change(StateChangeKind.SessionOpened, id.Group.Value, id.Index, session.TimeToLive);
        return session;
    }

    /// <summary>
    /// Renews and returns the session of a write. Returns null if the session has ended or is unknown to this group.
    /// </summary>
    public ClientSession? Use(SessionId id, ulong now) => Renew(_sessions.GetValueOrDefault(id), now);

    /// <summary>
    /// Renews and returns the session of a write to a range that may have come from another group, or returns null.
    /// </summary>
    public ClientSession? Use(SessionId id, HostedRange range, ulong now) => Renew(Find(id, range), now);

    /// <summary>
    /// Returns the copy of the session that has all of the session's results for the range's keys, or null. Using any
    /// other copy with that id could apply a retried command twice.
    /// </summary>
    public ClientSession? Find(SessionId id, HostedRange range)
    {
        if (_arrived.Count > 0 && _arrived.TryGetValue((id, range.Descriptor.Id), out var arrived)) return arrived;
        return id.Index > range.SessionFloor && _sessions.TryGetValue(id, out var own) ? own : null;
    }

    public void Acknowledge(ClientSession session, ulong lowestAwaited)
    {
        if (lowestAwaited <= session.LowestAwaited) return;
        CountBytes(session, -1);
        session.Acknowledge(lowestAwaited);
        CountBytes(session, +1);
        hash.Change(StateChangeKind.SessionAcknowledged, session.Id.Group.Value, session.Id.Index, lowestAwaited);
    }

    /// <summary>Stores a result. For a named session, the caller passes the key that routed the write.</summary>
    public void Keep(ClientSession session, in StoredCommandResult answer, RoutingKeys key = default)
    {
        CountBytes(session, -1);
        session.Keys = session.Keys.Union(key);
        session.Keep(answer);
        CountBytes(session, +1);
    }

    /// <summary>Ends every session whose TTL has passed.</summary>
    public void Expire(ulong now)
    {
        while (_deadlines.TryPeek(out var session, out var deadline) && deadline <= now)
        {
            _deadlines.Dequeue();
            if (session.Ended) continue;
            if (session.Deadline <= now) _expired.Add(session);
            else _deadlines.Enqueue(session, session.Deadline);
        }
        if (_expired.Count == 0) return;
        // Sort the sessions, because the queue's order for equal deadlines can differ between replicas, and the state
        // hash must not.
        _expired.Sort(static (a, b) => (a.Id, a.Range).CompareTo((b.Id, b.Range)));
        foreach (var session in _expired) End(session);
        _expired.Clear();
    }

    /// <summary>Evicts the least recently used sessions until the total size is within the limit.</summary>
    public void Evict()
    {
        while ((ulong)(Bytes - _namedSpace.Bytes) > BytesMax && _evictable.Oldest is { } session) End(session);
        if (_deadlines.Count <= 2 * Count + EndedDeadlinesMax) return;
        _deadlines.Clear();
        foreach (var session in All) _deadlines.Enqueue(session, session.Deadline);
    }

    /// <summary>
    /// If the large results of named sessions exceed a quarter of their space, shrinks the least recently used ones
    /// until an eighth is left. The gap between both limits keeps the walks through the list rare.
    /// </summary>
    public void ShrinkLargeResults()
    {
        if (_largeBytes <= NamedBytesMax / 4) return;
        foreach (var session in _named.All.Where(session => session.LargeBytes > 0))
        {
            CountBytes(session, -1);
            session.ShrinkResults();
            CountBytes(session, +1);
            hash.Change(StateChangeKind.ResultsShrunk, session.Id.Index, session.Range.Value, (ulong)session.Bytes);
            if (_largeBytes <= NamedBytesMax / 8) return;
        }
    }

    /// <summary>
    /// All sessions, least recently used first and the named ones last. This order is part of the replicated state.
    /// </summary>
    public IEnumerable<ClientSession> All => _evictable.All.Concat(_named.All);

    public IEnumerable<SessionState> Capture() => All.Select(session => session.ToRecord(session.Answers()));

    public void Restore(IEnumerable<SessionState> records, ulong bytesMax)
    {
        Invariant.That(Count == 0);
        if (bytesMax != 0) BytesMax = bytesMax;
        foreach (var record in records) Insert(ClientSession.FromRecord(record));
    }

    /// <summary>
    /// Adds a session that has arrived with a range. If it has no results, it becomes the first candidate for eviction.
    /// </summary>
    public void AddArrived(ClientSession session)
    {
        Invariant.That(session.HasArrived);
        Insert(session);
        hash.Change(StateChangeKind.SessionArrived, session.Id.Index, session.Range.Value, (ulong)session.Bytes);
        if (!session.Answers().Any()) ListOf(session).MakeOldest(session);
    }

    /// <summary>Updates the sessions and results that belong to a range when the range gets a new id.</summary>
    public void Rename(RangeId from, RangeId to)
    {
        foreach (var session in All)
        {
            session.RenameResults(from, to);
            if (session.Range != from) continue;
            _arrived.Remove((session.Id, from));
            session.Range = to;
            _arrived.Add((session.Id, to), session);
        }
    }

    /// <summary>Ends the sessions that had arrived with a range, except those that a part of it still needs.</summary>
    public void EndArrived(RangeId range, RangeDescriptor? kept = null)
    {
        foreach (var session in All.Where(session => session.Range == range).ToList())
            if (kept is null || !session.Keys.MayLieIn(kept)) End(session);
    }

    private ClientSession? Renew(ClientSession? session, ulong now)
    {
        if (session is null) return null;
        session.LastUsed = now;
        ListOf(session).MakeNewest(session);
        return session;
    }

    private void Insert(ClientSession session)
    {
        if (session.HasArrived) _arrived.Add((session.Id, session.Range), session);
        else _sessions.Add(session.Id, session);
        ListOf(session).Add(session);
        _deadlines.Enqueue(session, session.Deadline);
        CountBytes(session, +1);
    }

    private void End(ClientSession session)
    {
        if (session.HasArrived) _arrived.Remove((session.Id, session.Range));
        else _sessions.Remove(session.Id);
        ListOf(session).Remove(session);
        CountBytes(session, -1);
        session.End();
        hash.Change(StateChangeKind.SessionEnded, session.Id.Group.Value, session.Id.Index, session.Range.Value);
    }

    private SessionList ListOf(ClientSession session) => session.Id.IsNamed ? _named : _evictable;

    private void CountBytes(ClientSession session, int sign)
    {
        Bytes += sign * session.Bytes;
        if (!session.Id.IsNamed) return;
        _namedSpace.Add(session.Id.User, sign * session.Bytes);
        _largeBytes += sign * session.LargeBytes;
    }
}
