using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Leases;

/// <summary>
/// What the leader of a group does for its leases: it proposes an entry when the next deadline has passed in group
/// time, goes on until the keys of ended leases are deleted, and tells the groups that hold keys of them. All of it may
/// happen twice, and a new leader begins anew from the applied state.
/// </summary>
internal sealed class LeaseDuties(GroupReplica replica, GroupCalls calls)
{
    /// <summary>How long a proposal that has not shown its effect is waited for before it is made again.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    /// <summary>
    /// So much of the time that has passed is lost to leases when all nodes stop at once: an idle group that has leases
    /// writes its time down so often.
    /// </summary>
    private static readonly TimeSpan TimeKeptEvery = TimeSpan.FromSeconds(10);

    private readonly LeaseReleases _releases = new(replica, calls);
    private long _advancingUntil;

    public void Run(RaftNode raft, ProposalQueue proposals, GroupClock clock, MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader || replica.Machine is not { } machine) return;
        var agenda = machine.Leases.Agenda;
        if (agenda.IsCollecting || agenda.NextDeadline <= clock.At(now) || agenda.ExtendedIn < raft.Term
            || (agenda.NextDeadline != ulong.MaxValue && clock.Alone(now) >= TimeKeptEvery))
            Advance(proposals, now);
        _releases.Run(agenda.Releases, now);
    }

    private void Advance(ProposalQueue proposals, MonotonicTime now)
    {
        if (now.Nanoseconds < Volatile.Read(ref _advancingUntil)) return;
        Volatile.Write(ref _advancingUntil, (now + Patience).Nanoseconds);
        proposals.Add(
            new GroupProposal(new GroupCommand
            {
                AdvanceLeases = new AdvanceLeases(),
            }, now + Patience, (index, _, error) =>
        {
            Volatile.Write(ref _advancingUntil, 0);
            // There may be more to do: the loop looks at once, not with its next tick.
            if (error is null) replica.Loop.Post(LoopInput.Applied(replica, index));
        }));
    }
}
