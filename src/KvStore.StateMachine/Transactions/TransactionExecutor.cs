using Google.Protobuf;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Executes a transaction on one range. It first runs every check that can fail, and then writes all records at one
/// revision, with sub-revisions counting from 0. If the transaction writes nothing, the revision does not change.
/// </summary>
internal sealed class TransactionExecutor(RecordWriter records, LeaseAttachments leases, PreparedTransactionTable parts,
    GroupTransactionExecutor acrossRanges, EntryWriter entries, EntryContext entry)
{
    public CommandResult Execute(HostedRange range, scoped in CommandView command)
    {
        var transaction = Transaction.Parser.ParseFrom(command.Transaction);
        if (entry.MustPostpone(transaction))
            return entry.Refuse(CommandStatus.ResourceExhausted, range.Revision, new(RefusalCode.EntryResultsTooLarge));
        var keyspace = range.Descriptor.Keyspace;
        try
        {
            var key = TransactionRules.Check(transaction, range.Descriptor.Colocation, LimitsOf(range));
            // If a transaction is allowed to cross ranges implicitly, the leader has already set across_ranges on it.
            if (!transaction.AcrossRanges
                && !new ColocationUnit(range.Descriptor.Colocation, key.Span).LiesIn(range.Descriptor)
                && !CrossRangeAccessCheck.LiesIn(transaction, range.Descriptor))
                throw TransactionRefusedException.Invalid(
                    new(RefusalCode.UnitOutsideRange, range.Descriptor.Id, key.Span));
            if (!parts.IsEmpty)
            {
                var locks = KeyLocks.Of(keyspace, transaction);
                if (parts.FindBlockerOfTransaction(locks, transaction.Reservation) is { } blocker)
                    return CommandResult.LockedBy(blocker.Number);
                parts.ReleaseReservation(transaction.Reservation);
            }
            entries.EvaluateConditions(keyspace, transaction);
            var response = transaction.AcrossRanges && !CrossRangeAccessCheck.LiesIn(transaction, range.Descriptor)
                ? acrossRanges.Execute(keyspace, transaction)
                : ExecuteInRange(range, transaction, ResponseBytesMaxOf(range, command));
            return new CommandResult(CommandStatus.Ok, range.Revision)
            {
                Succeeded = response.Succeeded,
                Response = response.ToByteArray(),
            };
        }
        catch (TransactionRefusedException e)
        {
            return entry.Refuse(e.Status, range.Revision, e.OfWholeTransaction);
        }
    }

    public static TransactionRefusedException TooLarge(int bytesMax = TransactionLimits.ResponseBytesMax) =>
        TransactionRefusedException.Invalid(new(RefusalCode.ResultsTooLarge, bytesMax));

    private CommandLimits LimitsOf(HostedRange range) =>
        CommandLimits.Frozen(range.Descriptor.IsEtcd, entry.ClusterVersion);

    private int ResponseBytesMaxOf(HostedRange range, scoped in CommandView command) =>
        range.Descriptor.IsEtcd && command.Sequence == 0
        && ClusterFeature.LargeEtcdResults.IsEnabledAt(entry.ClusterVersion)
            ? TransactionLimits.EtcdResponseBytesMax : TransactionLimits.ResponseBytesMax;

    private TransactionResponse ExecuteInRange(HostedRange range, Transaction transaction, int bytesMax)
    {
        var staged = new StagedWrites();
        var response = Run(range, transaction, staged, bytesMax);
        entry.Keyspaces.RequireRoom(range, staged);
        if (IndexPlanner.For(entry, range, transaction) is { } planner)
        {
            planner.Plan(range, transaction, staged, response);
            entries.WriteAll(range.Descriptor.Keyspace, planner.ToMessages(), transaction.IndexRepair);
        }
        staged.WriteTo(range, records);
        return response;
    }

    private TransactionResponse Run(HostedRange range, Transaction transaction, StagedWrites staged, int bytesMax)
    {
        using var reads = new TransactionReads(range, staged, LimitsOf(range).Dialect == TransactionDialect.Etcd
            ? TransactionLimits.EtcdKeysVisitedMax : TransactionLimits.KeysVisitedMax);
        var path = TransactionPath.Choose(transaction, new CompareEvaluation(reads, entry));
        var response = new TransactionRun(range, reads, staged, leases, entry) { ResponseBytesMax = bytesMax }
            .Execute(transaction, path);
        return response.CalculateSize() <= bytesMax ? response : throw TooLarge(bytesMax);
    }
}
