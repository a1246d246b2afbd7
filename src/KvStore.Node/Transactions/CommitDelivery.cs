using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Transactions;

/// <summary>
/// Sends Finish to the participants of committed transactions until all have confirmed, and then removes the commit
/// record. A new leader continues from the records in the applied state. Only the <c>GroupCalls</c> worker uses it.
/// </summary>
internal sealed class CommitDelivery(Participants participants, TornTransactions torn)
{
    /// <summary>
    /// The maximum number of commit records that one call of Sweep handles. It bounds both the number of Finish calls
    /// that are started and the size of the Forget command.
    /// </summary>
    private const int RecordsPerSweepMax = 4096;

    /// <summary>The commit records for which a Finish or a Forget is in flight.</summary>
    private readonly HashSet<AttemptId> _inFlight = [];

    /// <summary>The commit records that every participant has confirmed.</summary>
    private readonly HashSet<AttemptId> _confirmed = [];

    /// <summary>
    /// Sends the Finish commands of a committed transaction. This happens immediately, because each participant holds
    /// its locks until it receives its Finish.
    /// </summary>
    public void Deliver(GroupReplica replica, AttemptId id,
        IReadOnlyList<(GroupId Group, GroupCommand Command)> finishes)
    {
        if (!_inFlight.Add(id)) return;
        var (left, hasFailed) = (finishes.Count, false);
        if (left == 0) Delivered();
        foreach (var (group, command) in finishes)
        {
            participants.Call(group, command, (result, error) =>
            {
                hasFailed |= error is not null;
                if (error is null && !result.HasChanged) torn.PartMissing(replica, id, group);
                if (--left == 0) Delivered();
            });
        }

        void Delivered()
        {
            _inFlight.Remove(id);
            if (!hasFailed) _confirmed.Add(id);
        }
    }

    /// <summary>
    /// For a group that this node leads, removes the commit records that all participants have confirmed, and sends
    /// Finish again for the other records.
    /// </summary>
    public void Sweep(GroupReplica replica, GroupStateMachine machine, Func<AttemptId, bool> isRunning)
    {
        var (forget, started) = (new List<AttemptId>(), 0);
        foreach (var record in machine.Commits.All)
        {
            if (_inFlight.Contains(record.Id) || isRunning(record.Id)) continue;
            if (_confirmed.Contains(record.Id))
            {
                if (forget.Count < RecordsPerSweepMax) forget.Add(record.Id);
            }
            else if (started++ < RecordsPerSweepMax)
            {
                Deliver(replica, record.Id, [.. record.Finishes]);
            }
        }
        if (forget.Count == 0) return;

        _confirmed.ExceptWith(forget);
        _inFlight.UnionWith(forget);
        var command = new ForgetCommits { Attempts = { forget.Select(id => id.ToRecord()) } };
        participants.Call(replica.Group, new GroupCommand { ForgetCommits = command },
            (_, _) => _inFlight.ExceptWith(forget));
    }

    /// <summary>
    /// Drops the confirmations of groups that this node no longer leads. The new leader removes their records.
    /// </summary>
    public void DropConfirmations(Func<GroupId, bool> leads) => _confirmed.RemoveWhere(id => !leads(id.Coordinator));

    public bool HasConfirmations => _confirmed.Count > 0;
}
