using KvStore.Raft;

namespace KvStore.StateMachine.Leases;

/// <summary>Where a lease stands. Persisted numbers.</summary>
internal enum LeasePhase : byte
{
    Live = 0,
    /// <summary>
    /// It has ended: no keep-alive, no attachment; its record stays until its keys are deleted and no other group holds
    /// keys of it.
    /// </summary>
    Ending = 1,
    /// <summary>
    /// Another group's lease that was announced here and whose owner has not yet agreed: nothing can be attached to it.
    /// </summary>
    Pending = 2,
}

/// <summary>
/// One lease as its group knows it: its own one, or what it knows of another group's lease that keys here are attached
/// to.
/// </summary>
internal sealed class Lease(LeaseId id, ulong timeToLive, bool isOwn)
{
    private static readonly SortedSet<AttachedKey> NoKeys = [];
    private static readonly SortedSet<GroupId> NoUsers = [];
    private SortedSet<AttachedKey>? _keys;
    private SortedSet<GroupId>? _users;

    public LeaseId Id { get; } = id;
    /// <summary>Microseconds; 0 in another group's.</summary>
    public ulong TimeToLive { get; } = timeToLive;
    /// <summary>Whether this group decides when it ends.</summary>
    public bool IsOwn { get; } = isOwn;
    /// <summary>The etcd keyspace to which the lease belongs, or none for an ordinary lease.</summary>
    public KeyspaceId Keyspace { get; init; }
    public LeasePhase Phase { get; set; }
    /// <summary>
    /// Group time, microseconds. Of a pending one: when it is forgotten. Another group's live lease has none.
    /// </summary>
    public ulong Deadline { get; set; } = ulong.MaxValue;
    /// <summary>Names the announcement that a confirmation has to answer; 0 in own ones.</summary>
    public ulong Ticket { get; init; }
    /// <summary>The id of the user who granted it; 0: none. Apply decides nothing by it.</summary>
    public uint Granter { get; init; }
    /// <summary>Whether the lease ends when its last key is overwritten or deleted.</summary>
    public bool EndsWithKeys { get; init; }
    /// <summary>False after a recovery if it had a claim on a lock: it then expires at its deadline.</summary>
    public bool IsRenewable { get; set; } = true;
    /// <summary>How many prepared parts may still attach keys. The record stays for them even if it ends.</summary>
    public int Pins { get; set; }
    /// <summary>It has left the table.</summary>
    public bool IsGone { get; set; }
    public long Bytes { get; private set; } = LeaseLimits.LeaseBytes;

    /// <summary>In order; keys of this group only.</summary>
    public SortedSet<AttachedKey> Keys => _keys ?? NoKeys;
    /// <summary>
    /// The other groups that may hold keys of it, in order. A group leaves only when it has said that it holds none any
    /// more and never will.
    /// </summary>
    public SortedSet<GroupId> Users => _users ?? NoUsers;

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
