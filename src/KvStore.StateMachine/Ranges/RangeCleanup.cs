using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Sessions;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// Frees the entries of the group's other tables when keys leave the group in a move, a split or a drop.
/// </summary>
internal sealed class RangeCleanup(PreparedTransactionTable parts, LeaseTable leases, SessionTransfer sessions)
{
    /// <summary>Releases the prepared parts, lease attachments and client sessions of the ranges.</summary>
    /// <param name="leaving">The ranges that the group is about to remove or to split.</param>
    /// <param name="kept">The part that stays after a split. It keeps its leases and inherits the sessions.</param>
    public void Release(IReadOnlyList<RangeDescriptor> leaving, RangeDescriptor? kept = null)
    {
        parts.ReleaseAllIn(leaving);
        foreach (var range in leaving)
        {
            foreach (var (lease, key) in leases.AttachedIn(range, static _ => true))
                if (kept?.Contains(key.Key.Span) != true) leases.Detach(lease.Id, key);
            if (kept is null) sessions.Forget(range.Id);
            else sessions.Split(range.Id, kept);
        }
    }
}
