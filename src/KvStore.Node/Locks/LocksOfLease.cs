using KvStore.StateMachine.Leases;

namespace KvStore.Node.Locks;

/// <summary>The locks that one lease holds or waits for.</summary>
/// <param name="Lease">The lease.</param>
/// <param name="Granter">The id of the user who granted the lease, or 0 if no user did.</param>
/// <param name="Locks">The names of the locks and elections.</param>
internal sealed record LocksOfLease(LeaseId Lease, uint Granter, IReadOnlyList<string> Locks);
