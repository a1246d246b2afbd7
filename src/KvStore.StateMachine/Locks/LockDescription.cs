using KvStore.Raft;
using KvStore.StateMachine.Leases;

namespace KvStore.StateMachine.Locks;

/// <summary>A snapshot of the state of a lock.</summary>
/// <param name="Holder">The current holder, or null if the lock is not held.</param>
/// <param name="Token">The holder's fencing token. Without a holder, it is the previous holder's token while the
/// <paramref name="Pending"/> groups may still accept it, and otherwise 0.</param>
/// <param name="Proclaimed">The number of the holder's newest proclamation. If the holder does not number its
/// proclamations, this is how many times it has replaced its value.</param>
/// <param name="Waiting">The first waiters, in order of arrival.</param>
/// <param name="WaitingCount">The total number of waiters.</param>
/// <param name="Registered">The groups, other than the lock's owner, that accept writes with the holder's
/// token.</param>
/// <param name="Pending">The groups that have not yet confirmed that they reject the previous token. The next grant
/// waits for them.</param>
public sealed record LockDescription(string Name, GroupId Home, LockContender? Holder, ulong Token, ulong Proclaimed,
    IReadOnlyList<LockContender> Waiting, int WaitingCount,
    IReadOnlyList<GroupId> Registered, IReadOnlyList<GroupId> Pending)
{
    internal static LockDescription Of(string name, GroupId home, LockRecord? record, int waitingMax)
    {
        if (record is null) return new LockDescription(name, home, null, 0, 0, [], 0, [], []);
        GroupId[] groups = [.. record.Groups];
        return new LockDescription(name, home, record.Holder is { } holder ? Party(holder) : null,
            record.Holder is null && groups.Length == 0 ? 0 : record.Token, record.Proclaimed,
            [.. record.Waiting.Take(waitingMax).Select(Party)], record.WaitingCount,
            record.Holder is null ? [] : groups, record.Holder is null ? groups : []);
    }

    private static LockContender Party(LockClaim claim) => new(new LeaseId(claim.Lease), claim.Value);
}

/// <summary>A lease that holds a lock or waits for it, together with its published value.</summary>
public sealed record LockContender(LeaseId Lease, ReadOnlyMemory<byte> Value);
