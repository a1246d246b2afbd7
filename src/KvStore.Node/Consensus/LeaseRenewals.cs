using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>
/// Batches the keep-alives that reach a leader within 50 ms. One log entry renews all their leases, and each caller
/// receives the results for its own leases.
/// </summary>
internal sealed class LeaseRenewals
{
    private static readonly TimeSpan Gathering = TimeSpan.FromMilliseconds(50);

    private readonly Queue<GroupProposal> _waiting = new();
    private MonotonicTime _due;

    public bool IsEmpty => _waiting.Count == 0;

    public void Add(GroupProposal renewal, MonotonicTime now)
    {
        if (_waiting.Count == 0) _due = now + Gathering;
        _waiting.Enqueue(renewal);
    }

    public void MoveTo(ProposalQueue proposals, MonotonicTime now)
    {
        if (now >= _due) MoveAllTo(proposals);
    }

    public void MoveAllTo(ProposalQueue proposals)
    {
        while (_waiting.Count > 0) proposals.Add(Merge());
    }

    private GroupProposal Merge()
    {
        var merged = new KeepLeasesAlive { KeyspaceId = Leases(_waiting.Peek()).KeyspaceId };
        var callers = new List<GroupProposal>();
        var deadline = _waiting.Peek().Deadline;
        while (_waiting.TryPeek(out var next) && Leases(next).KeyspaceId == merged.KeyspaceId
            && (callers.Count == 0
                || merged.Leases.Count + Leases(next).Leases.Count <= LeaseLimits.LeasesPerCommandMax))
        {
            callers.Add(_waiting.Dequeue());
            merged.Leases.AddRange(Leases(next).Leases);
            if (next.Deadline > deadline) deadline = next.Deadline;
        }
        return new GroupProposal(new GroupCommand { KeepLeasesAlive = merged }, deadline,
            (index, result, error) => Answer(callers, index, result, error));
    }

    private static void Answer(List<GroupProposal> callers, LogIndex index, CommandResult result, NodeError? error)
    {
        if (error is not null || result.Status != CommandStatus.Ok || result.Response is null)
        {
            foreach (var caller in callers) caller.Completed(index, result, error);
            return;
        }
        var unusable = UnusableLeases.Parser.ParseFrom(result.Response);
        var (ended, closing) = (unusable.Ended.ToHashSet(), unusable.Closing.ToHashSet());
        foreach (var caller in callers)
        {
            var asked = Leases(caller).Leases;
            var own = new UnusableLeases
            {
                Ended = { asked.Where(ended.Contains) }, Closing = { asked.Where(closing.Contains) },
            };
            caller.Completed(index,
                own is { Ended.Count: 0, Closing.Count: 0 }
                    ? result with { AreAllAlive = true, Response = null }
                    : result with { Response = own.ToByteArray() },
                    null);
        }
    }

    private static KeepLeasesAlive Leases(GroupProposal renewal) => renewal.Command.KeepLeasesAlive;
}
