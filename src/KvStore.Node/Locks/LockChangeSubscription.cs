using KvStore.Raft;

namespace KvStore.Node.Locks;

/// <summary>
/// A subscription on this node to changes of a lock's holder or value. A notification carries no data, so the
/// subscriber must read the lock's current state.
/// </summary>
public sealed class LockChangeSubscription : IDisposable
{
    private readonly LockWaits _owner;

    internal LockChangeSubscription(LockWaits owner, GroupId group, string name, Action changed) =>
        (_owner, Group, Lock, Changed) = (owner, group, name, changed);

    internal GroupId Group { get; }
    internal string Lock { get; }
    internal Action Changed { get; }

    /// <summary>Ends the subscription. A notification that is already in progress may still be delivered.</summary>
    public void Dispose() => _owner.Remove(this);
}
