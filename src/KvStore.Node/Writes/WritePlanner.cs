using KvStore.Node.Apply;
using KvStore.Node.Replicas;
using KvStore.Node.Transactions;
using KvStore.Shared.Updates.Json;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Node.Writes;

/// <summary>
/// Predicts the <see cref="WritePlan"/> of a batch from its first command, on the caller's thread. Apply refuses a
/// command that needs a coordinator after all.
/// </summary>
internal readonly struct WritePlanner(GroupReplica replica, GroupStateMachine machine, OwnedRange range)
{
    /// <summary>Larger records are not parsed on the caller's thread.</summary>
    private const int ComparedBytesMax = 16 << 10;

    private IndexSchema[] Indexes => machine.Indexes.Of(range.Descriptor.Keyspace);

    public static WritePlan Choose(WriteBatch batch, GroupReplica replica)
    {
        // A retried batch comes from the queue of a key lock, and is proposed as it is.
        if (replica.Machine is not { } machine || batch is RetriedBatch) return WritePlan.Proposed;

        // In a group without indexes, only a batch that may be a read-only transaction is worth examining.
        var isPlainWrite = machine.Indexes.IsEmpty
            && batch.Commands is { StoresValues: true } or { HasOnlyBlindWrites: true };
        if (isPlainWrite) return WritePlan.Proposed;

        // Apply reports a range that has moved. Commands for an etcd keyspace always go through the log.
        if (machine.Owned.Find(batch.Commands.Route.Range) is not { Descriptor.IsEtcd: false } range)
            return WritePlan.Proposed;

        var planner = new WritePlanner(replica, machine, range);
        var first = batch.Commands.First;
        if (first.Kind == CommandKind.Transaction) return planner.ChooseForTransaction(batch);

        // An increment stores a number, which has no field to index.
        if (first.Kind == CommandKind.Increment) return WritePlan.Proposed;

        // The first put of a load stands for all of its puts.
        if (first.Kind == CommandKind.Load && first.Puts is var puts && puts.MoveNext())
            first = CommandView.ReadPut(puts.Current);

        return planner.KeepsRemoteEntries(first.Key, first.Value) ? WritePlan.Proposed : WritePlan.Coordinated;
    }

    private WritePlan ChooseForTransaction(WriteBatch batch)
    {
        var commands = batch.Commands;
        var remoteIndexes = Array.FindAll(Indexes, IsRemote);

        // The batch's flags settle the common cases, which saves parsing the transaction.
        var mayPreview = CrossRangeRequest.MayPreview(batch) && !commands.UsesTurn;
        var mayBeCoordinated = mayPreview || commands.AcrossRanges;
        var writesOnlyLocalEntries = remoteIndexes.Length == 0 && commands.StoresValues;
        if (!mayBeCoordinated || writesOnlyLocalEntries) return WritePlan.Proposed;

        var transaction = commands.ReadTransaction();
        var uses = AccessedKeys.AllOf(transaction);
        var owned = machine.Owned;
        var reachesRemoteEntries =
            uses.Exists(use => remoteIndexes.Any(index => !owned.HasEntriesOf(index, use.Bounds)))
            || (commands.UsesIndexes && remoteIndexes.Any(index => ChecksSeveralTenants(transaction, index)));

        // A transaction that apply refuses would lose its reservation.
        if (!transaction.Reservation.IsEmpty) return reachesRemoteEntries ? WritePlan.Coordinated : WritePlan.Proposed;

        // The remaining plans begin with a preview, which the repair of an index never uses.
        if (!mayPreview || transaction.IndexRepair is not null) return WritePlan.Proposed;

        // Apply refuses a transaction that leaves its range without asking to.
        var mayAccessItsKeys = transaction.AcrossRanges || CrossRangeAccessCheck.LiesIn(transaction, range.Descriptor);
        if (!mayAccessItsKeys) return WritePlan.Proposed;

        // Only apply checks a fence, and stores the result that an idempotency key must return again.
        var needsLogEntry = uses.Exists(use => use.Writes) || commands is not { Fences: null, Session.IsNamed: false };
        if (!needsLogEntry) return WritePlan.Read;

        // Comparing with the stored records is the most expensive check, so it comes last.
        var needsRemoteEntries = reachesRemoteEntries && (commands.UsesIndexes || !KeepsRemoteEntries(transaction));
        return needsRemoteEntries ? WritePlan.Previewed : WritePlan.Proposed;
    }

    private bool IsRemote(IndexSchema index) => !machine.Owned.HasWhole(index.Id);

    /// <summary>
    /// Whether a condition on a per-tenant index names no tenant, so that its entries may be anywhere.
    /// </summary>
    private static bool ChecksSeveralTenants(Transaction transaction, IndexSchema index) =>
        transaction.Compares.Any(compare => compare.HasIndexUnchanged && index.Records.Contains(compare.Key.Span)
            && index.Tenants?.TenantEndOf(compare.Key.Span) == 0);

    private bool HasTenantOf(IndexSchema index, ReadOnlySpan<byte> key) =>
        index.Tenants is not null && machine.Owned.HasEntriesOf(index, KeyBounds.Single(key));

    private bool KeepsRemoteEntries(Transaction transaction)
    {
        foreach (var operation in transaction.Success.Concat(transaction.Failure))
            if (operation.Get is null && !(operation.Put is { Update: null, KeepValue: false } put
                && range.Descriptor.Contains(put.Key.Span) && KeepsRemoteEntries(put.Key.Span, put.Value.Span)))
                return false;
        return true;
    }

    /// <summary>Whether a write is known to change no entry of an index that extends beyond the group.</summary>
    private bool KeepsRemoteEntries(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        JsonText? before = null, after = null;
        foreach (var index in Indexes)
        {
            if (!index.Covers(key) || !IsRemote(index) || HasTenantOf(index, key)) continue;
            if (value.Length is 0 or > ComparedBytesMax) return false;
            before ??= ReadStored(key);
            if (before is null) return false;
            after ??= IndexSchema.Parse(value);
            if (after is null || !index.HaveSameEntries(key, before, after)) return false;
        }
        return true;
    }

    /// <summary>Returns the stored record if it is small and in memory. Otherwise the coordinator reads it.</summary>
    private JsonText? ReadStored(ReadOnlySpan<byte> key)
    {
        try
        {
            return range.Store.GetAsync(key.ToArray(), at: null).AsTask()
                is { IsCompletedSuccessfully: true, Result.Value: { Length: <= ComparedBytesMax } stored }
                ? IndexSchema.Parse(stored.Span) : null;
        }
        catch (Exception failure) when (ReadFailures.Translate(replica, failure) is not null)
        {
            return null;
        }
    }
}
