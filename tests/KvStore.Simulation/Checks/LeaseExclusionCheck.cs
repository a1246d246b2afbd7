using KvStore.Raft;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that no other replica becomes leader while a leader lease is valid by its holder's clock. This applies only
/// while clocks stay within their drift bound.
/// </summary>
internal sealed class LeaseExclusionCheck(Findings findings) : ReplicaCheck("leader lease", findings)
{
    public override void BecameLeader(ObservedReplica replica, Term term)
    {
        foreach (var other in replica.Group.Replicas.Values)
        {
            // Compare only with the leases of lower terms. If a leader was paused directly after its election, the
            // check learns of it late, and a leader of a higher term may already hold a valid lease.
            if (other != replica && other.Term < term && other.LeaseLeft is var left && left > TimeSpan.Zero)
                Report($"{replica} leads in term {term}, while {other} still has a lease for "
                    + $"{left.TotalMilliseconds} ms");
        }
    }
}
