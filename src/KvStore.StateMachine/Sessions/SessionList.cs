namespace KvStore.StateMachine.Sessions;

/// <summary>A doubly linked list of sessions in the order of their last use.</summary>
internal sealed class SessionList
{
    private ClientSession? _newest;

    public ClientSession? Oldest { get; private set; }

    /// <summary>The sessions, least recently used first.</summary>
    public IEnumerable<ClientSession> All
    {
        get
        {
            for (var session = Oldest; session is not null; session = session.Newer) yield return session;
        }
    }

    public void Add(ClientSession session)
    {
        (session.Older, session.Newer) = (_newest, null);
        if (_newest is null) Oldest = session;
        else _newest.Newer = session;
        _newest = session;
    }

    public void Remove(ClientSession session)
    {
        if (session.Older is null) Oldest = session.Newer;
        else session.Older.Newer = session.Newer;
        if (session.Newer is null) _newest = session.Older;
        else session.Newer.Older = session.Older;
    }

    public void MakeNewest(ClientSession session)
    {
        if (session == _newest) return;
        Remove(session);
        Add(session);
    }

    public void MakeOldest(ClientSession session)
    {
        if (session == Oldest) return;
        Remove(session);
        (session.Older, session.Newer) = (null, Oldest);
        Oldest = Oldest!.Older = session;
    }
}
