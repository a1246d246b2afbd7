using KvStore.Raft;
using KvStore.Shared.Versions;

namespace KvStore.StateMachine.Leases;

/// <summary>
/// As in etcd, the first entry of a new leader extends the leases of etcd keyspaces, because their holders could not
/// renew them without a leader. A lease that an earlier entry has seen expire stays expired.
/// </summary>
internal sealed class EtcdLeaseExtension(StateHasher hash)
{
    /// <summary>The newest term in which the leases were extended, or 0 below cluster version 4.</summary>
    public ulong LastTerm { get; set; }

    /// <summary>The number of the group's leases that belong to etcd keyspaces.</summary>
    public int Leases { get; set; }

    /// <inheritdoc cref="PendingLeaseWork.ExtendedIn"/>
    public Term ExtendedIn => LastTerm > 0 && Leases > 0 ? new(LastTerm) : PendingLeaseWork.Empty.ExtendedIn;

    /// <summary>
    /// Whether an entry extends the leases. Once they have been extended in any term, the entry's cluster version no
    /// longer matters, because a new leader's entries may carry an older version until its cluster map has caught up.
    /// </summary>
    public bool IsDue(Term term, uint clusterVersion = 0) =>
        term.Value > LastTerm && (LastTerm > 0 || ClusterFeature.ExtendedEtcdLeases.IsEnabledAt(clusterVersion));

    /// <param name="all">The group's leases.</param>
    /// <param name="term">The term of the entry.</param>
    /// <param name="before">The group time of the previous entry.</param>
    /// <param name="now">The group time of the entry.</param>
    public void Extend(IEnumerable<Lease> all, Term term, ulong before, ulong now)
    {
        LastTerm = term.Value;
        if (Leases == 0) return;
        foreach (var lease in all) lease.Deadline = DeadlineOf(lease, before, now);
        hash.Change(StateChangeKind.LeasesExtended, (ulong)Leases, 0, 0);
    }

    /// <summary>Returns the deadline that <see cref="Extend"/> would give a lease.</summary>
    public static ulong DeadlineOf(Lease lease, ulong before, ulong now) =>
        lease.Keyspace == KeyspaceId.None || !lease.IsLiveAt(before) ? lease.Deadline
            : Math.Max(lease.Deadline, now + Math.Min(lease.TimeToLive, LeaseLimits.ExtensionMicrosecondsMax));
}
