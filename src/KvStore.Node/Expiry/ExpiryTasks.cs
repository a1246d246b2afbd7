using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Expiry;

/// <summary>
/// Makes a group's leader propose the deletion of keys whose TTL has elapsed. Only one bounded batch is in flight at a
/// time, so other writes wait for one batch at most. The state machine decides which keys have expired when it applies
/// the command, so a repeated or late proposal is harmless. Nothing is proposed unless there are keys with a TTL, which
/// require cluster version 3.
/// </summary>
internal sealed class ExpiryTasks(GroupReplica replica)
{
    /// <summary>The size of a batch while clients add no keys with a TTL.</summary>
    public const int BatchKeys = 500;

    /// <summary>
    /// The maximum number of extra keys in a batch. A batch grows by the number of keys that clients added since the
    /// previous batch, so that expiry keeps up with them.
    /// </summary>
    private const int ExtraKeysMax = 16_000;

    /// <summary>How long a proposal may remain unanswered before it is repeated.</summary>
    private static readonly TimeSpan ProposalTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How often an idle group with expiring keys writes its current time to the Raft log. That entry also records a
    /// change of the wall clocks, which would otherwise count as downtime after a restart.
    /// </summary>
    private static readonly TimeSpan TimeLogInterval = TimeSpan.FromSeconds(10);

    private long _inFlightUntil;
    private long _keysAddedSeen = long.MaxValue;

    public void Run(RaftNode raft, ProposalQueue proposals, GroupClock clock, MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader || replica.Machine is not { Expiries: var schedule } machine)
        {
            _keysAddedSeen = long.MaxValue;
            return;
        }
        if (now.Nanoseconds < Volatile.Read(ref _inFlightUntil)) return;
        var (deadline, keysAdded) = (schedule.NextDeadline, schedule.KeysAdded);
        var extraKeys = Math.Clamp(keysAdded - _keysAddedSeen, 0, ExtraKeysMax);
        _keysAddedSeen = keysAdded;
        // A closed group deletes nothing, but must log its time, or a restart would prolong the TTLs.
        var isDue = !machine.Role.IsClosed && deadline <= machine.KeyClock.At(clock.At(now));
        if (deadline != KeyTtl.Never && (isDue || clock.Alone(now) >= TimeLogInterval))
            Propose(proposals, (uint)(BatchKeys + extraKeys), now);
    }

    private void Propose(ProposalQueue proposals, uint keysMax, MonotonicTime now)
    {
        var deadline = now + ProposalTimeout;
        Volatile.Write(ref _inFlightUntil, deadline.Nanoseconds);
        var command = new GroupCommand { ExpireKeys = new ExpireKeys { KeysMax = keysMax } };
        proposals.Add(new GroupProposal(command, deadline, (index, result, error) =>
        {
            Volatile.Write(ref _inFlightUntil, 0);
            // If more keys are due, wake the loop at once. Otherwise it checks again on its next input or tick.
            if (error is null && result.HasMoreDue) replica.Loop.Post(LoopInput.Applied(replica, index));
        }));
    }
}
