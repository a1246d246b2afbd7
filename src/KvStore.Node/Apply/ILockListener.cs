using KvStore.Raft;
using KvStore.StateMachine.Locks;

namespace KvStore.Node.Apply;

/// <summary>Receives the changes of a group's locks on the group's apply worker.</summary>
internal interface ILockListener
{
    /// <summary>Delivers an entry's lock events, after the entry's callers were answered.</summary>
    void Happened(GroupId group, LogIndex index, IReadOnlyList<LockEvent> events);

    /// <summary>Called when a snapshot at this index has replaced the group's state.</summary>
    void Replaced(GroupId group, LogIndex index, LockTable locks);

    /// <summary>Called when this node's replica of the group has stopped applying entries.</summary>
    void Fail(GroupId group, NodeError error);

    /// <summary>Called repeatedly, on the replica's loop, while the replica may be missing changes.</summary>
    void Lags(GroupId group, NodeError error);
}
