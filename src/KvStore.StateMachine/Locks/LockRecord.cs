using KvStore.Raft;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// The state of one lock. The record exists only while the lock has a holder or waiters, or while another group may
/// still accept its last token. Removing the record is safe, because every new token is greater than all earlier
/// tokens, even if the record is created again.
/// </summary>
internal sealed class LockRecord(string name)
{
    /// <summary>
    /// The bytes that a lock (in addition to its name and claims) and a registered group count towards the table's size
    /// limit. They must never change, because all replicas must agree.
    /// </summary>
    private const long RecordBytes = 256, GroupBytes = 64;

    private readonly LinkedList<LockClaim> _waiting = [];
    private readonly Dictionary<ulong, LinkedListNode<LockClaim>> _waitingByLease = [];

    public string Name { get; } = name;

    /// <summary>
    /// The current holder. Null if the lock is free, or if the next grant is waiting for <see cref="Groups"/> to become
    /// empty.
    /// </summary>
    public LockClaim? Holder { get; set; }

    /// <summary>
    /// The holder's fencing token. Without a holder, it is the previous holder's token, which <see cref="Groups"/> may
    /// still accept.
    /// </summary>
    public ulong Token { get; set; }

    /// <summary>
    /// The sequence number of the holder's newest proclamation (an update of its published value). If the holder does
    /// not number its proclamations, this is how many times it has replaced its value. It never decreases while that
    /// holder has the lock.
    /// </summary>
    public ulong Proclaimed { get; set; }

    /// <summary>
    /// The groups, other than the lock's owner, that may accept writes with <see cref="Token"/>. While the lock is
    /// held, the set only grows. After a release, each group is removed when it confirms that it has removed the token.
    /// The next token is not issued until the set is empty.
    /// </summary>
    public SortedSet<GroupId> Groups { get; } = [];

    /// <summary>The waiting claims, in order of arrival.</summary>
    public IEnumerable<LockClaim> Waiting => _waiting;
    public LockClaim First => _waiting.First!.Value;
    public int WaitingCount => _waiting.Count;

    public bool IsIdle => Holder is null && _waiting.Count == 0 && Groups.Count == 0;
    public bool MayGrant => Holder is null && _waiting.Count > 0 && Groups.Count == 0;

    public long Bytes { get; private set; } = RecordBytes + 2L * name.Length;

    public LockClaim? FindWaiting(ulong lease) => _waitingByLease.TryGetValue(lease, out var node) ? node.Value : null;

    /// <summary>Returns the lease's 1-based position in the queue, or 0 if the lease is not waiting.</summary>
    public int PlaceOf(ulong lease)
    {
        if (!_waitingByLease.TryGetValue(lease, out var node)) return 0;
        // Answer immediately for the last waiter. Every new waiter asks for its position, so walking the list each time
        // would make filling a queue take quadratic time.
        if (node == _waiting.Last) return _waiting.Count;
        var place = 1;
        for (; node.Previous is { } before; node = before) place++;
        return place;
    }

    public void Enqueue(LockClaim claim)
    {
        _waitingByLease.Add(claim.Lease, _waiting.AddLast(claim));
        Bytes += claim.Bytes;
    }

    /// <summary>Removes and returns the lease's waiting claim. Returns null if the lease is not waiting.</summary>
    public LockClaim? RemoveWaiting(ulong lease)
    {
        if (!_waitingByLease.Remove(lease, out var node)) return null;
        _waiting.Remove(node);
        Bytes -= node.Value.Bytes;
        return node.Value;
    }

    /// <summary>Grants the lock to the first waiting claim.</summary>
    public LockClaim GrantNext(ulong token)
    {
        Invariant.That(MayGrant);
        Invariant.That(token > Token, "tokens of a lock only grow");
        var claim = _waiting.First!.Value;
        RemoveWaiting(claim.Lease);
        (Holder, Token, Proclaimed) = (claim, token, 0);
        Bytes += claim.Bytes;
        return claim;
    }

    public void Release()
    {
        Bytes -= Holder!.Bytes;
        Holder = null;
    }

    /// <param name="value">The holder's new value.</param>
    /// <param name="number">A number greater than <see cref="Proclaimed"/>, or 0 to use the next number.</param>
    public void SetValue(ReadOnlyMemory<byte> value, ulong number)
    {
        Bytes += value.Length - Holder!.Value.Length;
        Holder.Value = value;
        Proclaimed = number == 0 ? Proclaimed + 1 : number;
    }

    /// <summary>Registers a group. Returns false if it is already registered.</summary>
    public bool AddGroup(GroupId group)
    {
        if (!Groups.Add(group)) return false;
        Bytes += GroupBytes;
        return true;
    }

    public bool RemoveGroup(GroupId group)
    {
        if (!Groups.Remove(group)) return false;
        Bytes -= GroupBytes;
        return true;
    }

    /// <summary>Sets the holder when the record is restored from a stored state.</summary>
    public void RestoreHolder(LockClaim holder)
    {
        Holder = holder;
        Bytes += holder.Bytes;
    }
}
