using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Leases;

/// <summary>The lifecycle phase of a lease. The numeric values are persisted.</summary>
internal enum LeasePhase : byte
{
    Live = 0,
    /// <summary>
    /// The lease has expired or was revoked, so it accepts no keep-alives and no new keys. Its record remains until its
    /// keys have been deleted in all groups.
    /// </summary>
    Ending = 1,
    /// <summary>
    /// The lease belongs to another group and has been announced here, but its owner has not confirmed it yet. No keys
    /// can be attached to it.
    /// </summary>
    Pending = 2,
    /// <summary>
    /// The lease was revoked or is overdue, but another group or a prepared transaction may still accept a put with it.
    /// It gets no renewals and no new keys, yet keeps its keys and locks, so that no client can observe its end.
    /// </summary>
    Closing = 3,
}

/// <summary>
/// A group's record of one lease. The lease is either owned by this group, or is owned by another group and used for
/// keys of this group.
/// </summary>
internal sealed class Lease(LeaseId id, ulong timeToLive, bool isOwn)
{
    private static readonly SortedSet<AttachedKey> NoKeys = [];
    private static readonly SortedSet<GroupId> NoUsers = [];
    private SortedSet<AttachedKey>? _keys;
    private SortedSet<GroupId>? _users;

    public LeaseId Id { get; } = id;
    /// <summary>The TTL in microseconds, or 0 if another group owns the lease.</summary>
    public ulong TimeToLive { get; } = timeToLive;
    /// <summary>Whether this group owns the lease, and therefore decides when it ends.</summary>
    public bool IsOwn { get; } = isOwn;
    /// <summary>The etcd keyspace to which the lease belongs, or none for an ordinary lease.</summary>
    public KeyspaceId Keyspace { get; init; }
    public LeasePhase Phase { get; set; }
    /// <summary>
    /// The group time at which the lease expires, in microseconds. For a pending lease, this is when the announcement
    /// expires. A confirmed lease of another group has no deadline here.
    /// </summary>
    public ulong Deadline { get; set; } = ulong.MaxValue;
    /// <summary>
    /// For another group's lease, the number that this group assigned when the lease was announced here. The later
    /// confirmation must carry the same number. It is 0 if this group owns the lease.
    /// </summary>
    public ulong Ticket { get; init; }
    /// <summary>The id of the user who granted the lease, or 0 for none. No decision in apply depends on it.</summary>
    public uint Granter { get; init; }
    /// <summary>Whether the lease ends when its last key is overwritten or deleted.</summary>
    public bool EndsWithKeys { get; set; }

    /// <summary>
    /// On a standby, the id of the source cluster's lease that this lease replaces, and otherwise 0. Such a lease has
    /// no deadline until the standby is promoted.
    /// </summary>
    public ulong Source { get; set; }
    /// <summary>
    /// Whether the lease can be renewed. A recovery clears this for leases that hold or wait for a lock, so they expire
    /// at their current deadline.
    /// </summary>
    public bool IsRenewable { get; set; } = true;
    /// <summary>
    /// The number of prepared transactions that may still attach keys to the lease. While it is not zero, the lease's
    /// record is kept even after the lease ends.
    /// </summary>
    public int Pins { get; set; }
    /// <summary>
    /// Whether a put with this group's lease can take effect without a check in this group's log. The leases of an etcd
    /// keyspace are never shared, because it has one range.
    /// </summary>
    public bool IsShared => IsOwn && Keyspace == KeyspaceId.None && (Users.Count > 0 || Pins > 0);
    /// <summary>Whether the lease has been removed from the lease table.</summary>
    public bool IsGone { get; set; }
    public long Bytes { get; private set; } = LeaseLimits.LeaseBytes;

    /// <summary>The attached keys in this group, in key order.</summary>
    public SortedSet<AttachedKey> Keys => _keys ?? NoKeys;
    /// <summary>
    /// The other groups that may have keys attached to the lease, in order of id. A group is removed only after it has
    /// reported that it has no such keys and will not attach any.
    /// </summary>
    public SortedSet<GroupId> Users => _users ?? NoUsers;

    /// <summary>
    /// Whether all attached keys lie in the sorted intervals. The keys must belong to one keyspace. The check takes at
    /// most one lookup per interval, however many keys the lease has.
    /// </summary>
    public bool HasKeysOnlyIn(IReadOnlyList<KeyBounds> intervals)
    {
        if (Keys.Count == 0) return true;
        var (next, last) = (Keys.Min, Keys.Max);
        foreach (var (start, end) in intervals)
        {
            if (next.Key.Span.SequenceCompareTo(start.Span) < 0) return false;
            if (end.IsEmpty || last.Key.Span.SequenceCompareTo(end.Span) < 0) return true;
            if (next.Key.Span.SequenceCompareTo(end.Span) < 0)
                next = Keys.GetViewBetween(next with { Key = end }, last).Min;
        }
        return false;
    }

    public bool IsLiveAt(ulong groupTime) => Phase == LeasePhase.Live && Deadline > groupTime;

    /// <summary>Returns the attached keys that are not before a key, without visiting the others.</summary>
    public IEnumerable<AttachedKey> KeysFrom(AttachedKey first) =>
        Keys.Count > 0 && first.CompareTo(Keys.Max) <= 0 ? Keys.GetViewBetween(first, Keys.Max) : NoKeys;

    public void Attach(in AttachedKey key)
    {
        Invariant.That((_keys ??= []).Add(key), "a key is attached once");
        Bytes += BytesOf(key);
    }

    public void Detach(in AttachedKey key)
    {
        Invariant.That(_keys is not null && _keys.Remove(key), "a detached key was attached to the lease");
        Bytes -= BytesOf(key);
    }

    public bool AddUser(GroupId user)
    {
        if (!(_users ??= []).Add(user)) return false;
        Bytes += LeaseLimits.UserBytes;
        return true;
    }

    public bool RemoveUser(GroupId user)
    {
        if (_users is null || !_users.Remove(user)) return false;
        Bytes -= LeaseLimits.UserBytes;
        return true;
    }

    public static long BytesOf(in AttachedKey key) => LeaseLimits.KeyBytes + key.Key.Length;
}
