using KvStore.Raft;

namespace KvStore.StateMachine.Leases;

/// <summary>The lease work that is pending for a group's leader. Immutable, and published by apply.</summary>
/// <param name="NextDeadline">The group time at which the next lease or announcement expires, or the maximum value if
/// there is none.</param>
/// <param name="IsCollecting">Whether ended leases still have keys to delete in this group.</param>
/// <param name="Releases">The other groups that must be notified of ended leases, in order of group id. Each has its
/// next batch of leases, in order of id.</param>
internal sealed record PendingLeaseWork(ulong NextDeadline, bool IsCollecting, IReadOnlyList<LeaseNotice> Releases)
{
    public static readonly PendingLeaseWork Empty = new(ulong.MaxValue, false, []);

    /// <summary>
    /// The term in which the leases of etcd keyspaces were last extended. The leader of a later term must propose an
    /// entry to extend them again.
    /// </summary>
    public Term ExtendedIn { get; init; } = new(ulong.MaxValue);

    /// <summary>The other groups that have yet to close leases, in the form of <see cref="Releases"/>.</summary>
    public IReadOnlyList<LeaseNotice> Closures { get; init; } = [];

    /// <summary>Whether ended leases have keys in this group, including keys that apply has skipped.</summary>
    public bool HasEndedKeys { get; init; }
}

/// <summary>Leases for which their owner awaits a confirmation from the group <c>User</c>.</summary>
internal sealed record LeaseNotice(GroupId User, IReadOnlyList<LeaseId> Leases);
