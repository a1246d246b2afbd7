using KvStore.Raft;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// The id of a client session. It consists of the group that opened the session and an index derived from the log entry
/// that opened it. An entry opens at most one session, so an id is never reused in the cluster. Index 0 means no
/// session.
/// </summary>
public readonly record struct SessionId(GroupId Group, ulong Index) : IComparable<SessionId>
{
    private const int GroupBits = 32;

    public bool IsNone => Index == 0;

    /// <summary>Whether the id is derived from an idempotency key instead. See <see cref="NamedSessions"/>.</summary>
    internal bool IsNamed => (Group.Value & NamedSessions.Marker) != 0;

    /// <summary>
    /// The id of the user who opened the session, or 0 for none. It is stored in the upper bits of the group number, so
    /// that a node can determine the session's owner without asking the group.
    /// </summary>
    public uint User => (uint)(Group.Value >> GroupBits);

    /// <summary>The group that opened the session, without the user's id.</summary>
    public GroupId OpenedBy => new((uint)Group.Value);

    public static SessionId Of(GroupId group, ulong index, uint user)
    {
        Invariant.That(group.Value >> GroupBits == 0, "a session's id has room for its group and user");
        return new SessionId(new GroupId((ulong)user << GroupBits | group.Value), index);
    }

    public int CompareTo(SessionId other)
    {
        var byGroup = Group.CompareTo(other.Group);
        return byGroup != 0 ? byGroup : Index.CompareTo(other.Index);
    }
}
