using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>Executes a transaction over several ranges of one group, within one entry.</summary>
internal sealed class GroupTransactionExecutor(RangeTable ranges, ParticipantExecutor runner, EntryWriter entries,
    EntryContext entry)
{
    /// <summary>
    /// Executes the transaction. The caller has checked that no prepared part holds a conflicting key lock.
    /// </summary>
    /// <exception cref="TransactionRefusedException">Nothing was written.</exception>
    public TransactionResponse Execute(KeyspaceId keyspace, Transaction transaction)
    {
        var plan = Cut(keyspace, transaction);
        var part = plan.Parts[0];
        List<ParticipantExecutor.RangeOperations> shares = [.. part.Ranges.Zip(part.Shares,
            (range, share) =>
            new ParticipantExecutor.RangeOperations(ranges.Find(new RangeRoute(range.Id, range.Epoch))!, share))];
        var truths = ConditionResults.Initial(transaction);
        var keysVisited = runner.EvaluateConditions(shares, ref truths);
        var path = ConditionResults.PathOf(transaction, truths);
        var run = runner.Try(shares, path, holder: null);
        var response = ResultMerger.Merge(plan, path, [run], keysVisited, entry.ClusterVersion);
        entries.WriteAll(keyspace, run.IndexChanges, transaction.IndexRepair);
        if (!run.Writes) return response;
        runner.WriteUnprepared(shares, run.Path, KeyLocks.Of(keyspace, transaction), ranges.RaiseTimestamp(0));
        ParticipantExecutor.FillRevisions(response, shares);
        return response;
    }

    /// <summary>
    /// Divides the transaction among the group's open ranges. If a key lies in none of them and the group has ever
    /// taken part in a split, move or merge, the error is EpochNotMatch. The leader may have routed the transaction
    /// with an outdated cluster map, in which case the key's range is closed, has left the group or has yet to arrive.
    /// </summary>
    private TransactionPlan Cut(KeyspaceId keyspace, Transaction transaction)
    {
        var open = ranges.All.Where(range => !range.IsClosed).Select(range => range.Descriptor);
        try
        {
            return TransactionPlan.Cut(transaction, keyspace, open);
        }
        catch (TransactionRefusedException e) when (e.Status == CommandStatus.NotColocated && ranges.HasHandOffs)
        {
            throw new TransactionRefusedException(CommandStatus.EpochNotMatch, e.Refusal);
        }
    }
}
