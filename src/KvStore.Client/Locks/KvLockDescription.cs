namespace KvStore.Client.Locks;

/// <summary>A snapshot of a lock's state.</summary>
/// <param name="Name">The lock's name.</param>
/// <param name="Holder">The holder, or null if the lock is free.</param>
/// <param name="FencingToken">The holder's token. Without a holder, it is the previous holder's token while
/// <paramref name="PendingGroups"/> may still accept it, and otherwise 0.</param>
/// <param name="Waiting">The first waiters, in order of arrival.</param>
/// <param name="WaitingCount">The total number of waiters.</param>
/// <param name="Group">The id of the group that owns the lock.</param>
/// <param name="RegisteredGroups">The other groups that accept writes with the holder's token.</param>
/// <param name="PendingGroups">The groups that have not yet confirmed that they reject the previous token. The next
/// acquisition waits for them. A group that stays in this list has no quorum.</param>
public sealed record KvLockDescription(string Name, KvLockClaim? Holder, ulong FencingToken,
    IReadOnlyList<KvLockClaim> Waiting, long WaitingCount, ulong Group,
    IReadOnlyList<ulong> RegisteredGroups, IReadOnlyList<ulong> PendingGroups);

/// <summary>The holder of a lock, or a waiter.</summary>
/// <param name="Lease">The lease on which the claim depends.</param>
/// <param name="Value">The value that was passed in <see cref="KvLockOptions.Value"/>.</param>
public sealed record KvLockClaim(KvLeaseId Lease, KvBytes Value);
