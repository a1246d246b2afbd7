using KvStore.Raft;

namespace KvStore.StateMachine.Sessions;

/// <summary>
/// A client session: the group that opened it and the log index of the entry that did, unique in the cluster for ever
/// because an entry opens at most one. Index 0 is no session.
/// </summary>
public readonly record struct SessionId(GroupId Group, ulong Index) : IComparable<SessionId>
{
    private const int GroupBits = 32;

    public bool IsNone => Index == 0;

    /// <summary>
    /// The id of the user who opened it; 0: none. It is a part of the session's name, above the group's number, so that
    /// whose it is can be seen without asking the group.
    /// </summary>
    public uint User => (uint)(Group.Value >> GroupBits);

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
