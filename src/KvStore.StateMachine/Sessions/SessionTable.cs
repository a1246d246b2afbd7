using KvStore.Raft;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// The client sessions of a group. Sessions leave it whole: when their time to live has passed since their last write,
/// in group time, or, least recently used first, when all together hold more than <see cref="BytesMax"/>. Both happen
/// at the same entry on every replica.
/// </summary>
internal sealed class SessionTable(EffectHash hash)
{
    /// <summary>Until an OpenSession says otherwise.</summary>
    public const ulong BytesMaxDefault = 64UL << 20;

    /// <summary>
    /// Ended sessions may wait in the queue of deadlines until they are this many more than the live ones.
    /// </summary>
    private const int EndedWaitingMax = 1024;

    private readonly Dictionary<SessionId, ClientSession> _sessions = [];
    /// <summary>The copies that came with a range. Each counts for that range only, and ends by itself.</summary>
    private readonly Dictionary<(SessionId, RangeId), ClientSession> _arrived = [];
    /// <summary>
    /// Each live session once, under a deadline no later than its own; ended ones are passed over when they surface.
    /// </summary>
    private readonly PriorityQueue<ClientSession, ulong> _deadlines = new();
    private readonly List<ClientSession> _expired = [];
    private ClientSession? _oldest, _newest;

    public int Count => _sessions.Count + _arrived.Count;
    public long Bytes { get; private set; }
    /// <summary>Replicated: the newest OpenSession's limit.</summary>
    public ulong BytesMax { get; private set; } = BytesMaxDefault;

    public void Open(SessionId id, ulong timeToLive, ulong bytesMax, ulong now)
    {
        Invariant.That(!_sessions.ContainsKey(id));
        if (bytesMax != 0) BytesMax = bytesMax;
        Insert(new ClientSession(id, timeToLive, now));
        hash.Change(EffectKind.SessionOpened, id.Group.Value, id.Index, timeToLive);
    }

    /// <summary>The session of a write, renewed by it; null when it has ended or never was here.</summary>
    public ClientSession? Use(SessionId id, ulong now) => Renew(_sessions.GetValueOrDefault(id), now);

    /// <summary>The same for a write to a range that may have come from another group.</summary>
    public ClientSession? Use(SessionId id, HostedRange range, ulong now) => Renew(Find(id, range), now);

    /// <summary>
    /// The session that knows every result which this id has had on the range's keys, or null. Any other session of
    /// that id would apply a retry a second time.
    /// </summary>
    public ClientSession? Find(SessionId id, HostedRange range)
    {
        if (_arrived.Count > 0 && _arrived.TryGetValue((id, range.Descriptor.Id), out var arrived)) return arrived;
        return id.Index > range.SessionFloor && _sessions.TryGetValue(id, out var own) ? own : null;
    }

    public void Acknowledge(ClientSession session, ulong lowestAwaited)
    {
        if (lowestAwaited <= session.LowestAwaited) return;
        Bytes -= session.Bytes;
        session.Acknowledge(lowestAwaited);
        Bytes += session.Bytes;
        hash.Change(EffectKind.SessionAcknowledged, session.Id.Group.Value, session.Id.Index, lowestAwaited);
    }

    public void Keep(ClientSession session, in StoredAnswer answer)
    {
        Bytes -= session.Bytes;
        session.Keep(answer);
        Bytes += session.Bytes;
    }

    /// <summary>Ends every session whose time has passed.</summary>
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
        // The queue's order among equals depends on its history; the hash must not.
        _expired.Sort(static (a, b) => (a.Id, a.Range).CompareTo((b.Id, b.Range)));
        foreach (var session in _expired) End(session);
        _expired.Clear();
    }

    /// <summary>Ends the least recently used sessions until the rest is within the limit.</summary>
    public void Evict()
    {
        while ((ulong)Bytes > BytesMax && _oldest is { } session) End(session);
        if (_deadlines.Count <= 2 * Count + EndedWaitingMax) return;
        _deadlines.Clear();
        for (var session = _oldest; session is not null;
             session = session.Newer)
            _deadlines.Enqueue(session, session.Deadline);
    }

    /// <summary>Least recently used first: that order is state, too.</summary>
    public IEnumerable<ClientSession> All
    {
        get
        {
            for (var session = _oldest; session is not null; session = session.Newer) yield return session;
        }
    }

    public IEnumerable<SessionState> Capture() => All.Select(session => session.ToRecord(session.Answers()));

    public void Restore(IEnumerable<SessionState> records, ulong bytesMax)
    {
        Invariant.That(Count == 0);
        if (bytesMax != 0) BytesMax = bytesMax;
        foreach (var record in records) Insert(ClientSession.FromRecord(record));
    }

    /// <summary>Adds a session that has come with a range. One without results is the first to be evicted.</summary>
    public void AddArrived(ClientSession session)
    {
        Invariant.That(session.HasArrived);
        Insert(session);
        hash.Change(EffectKind.SessionArrived, session.Id.Index, session.Range.Value, (ulong)session.Bytes);
        if (session.Answers().Any() || session == _oldest) return;
        Unlink(session);
        (session.Older, session.Newer) = (null, _oldest);
        _oldest = _oldest!.Older = session;
    }

    /// <summary>Files everything that belongs to a range under its new id.</summary>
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

    /// <summary>Ends the sessions that had arrived with a range.</summary>
    public void EndArrived(RangeId range)
    {
        foreach (var session in All.Where(session => session.Range == range).ToList()) End(session);
    }

    private ClientSession? Renew(ClientSession? session, ulong now)
    {
        if (session is null) return null;
        session.LastUsed = now;
        if (session == _newest) return session;
        Unlink(session);
        Link(session);
        return session;
    }

    private void Insert(ClientSession session)
    {
        if (session.HasArrived) _arrived.Add((session.Id, session.Range), session);
        else _sessions.Add(session.Id, session);
        Link(session);
        _deadlines.Enqueue(session, session.Deadline);
        Bytes += session.Bytes;
    }

    private void End(ClientSession session)
    {
        if (session.HasArrived) _arrived.Remove((session.Id, session.Range));
        else _sessions.Remove(session.Id);
        Unlink(session);
        Bytes -= session.Bytes;
        session.End();
        hash.Change(EffectKind.SessionEnded, session.Id.Group.Value, session.Id.Index, session.Range.Value);
    }

    private void Link(ClientSession session)
    {
        session.Older = _newest;
        session.Newer = null;
        if (_newest is null) _oldest = session;
        else _newest.Newer = session;
        _newest = session;
    }

    private void Unlink(ClientSession session)
    {
        if (session.Older is null) _oldest = session.Newer;
        else session.Older.Newer = session.Newer;
        if (session.Newer is null) _newest = session.Older;
        else session.Newer.Older = session.Older;
    }
}
