using KvStore.Node.Apply;
using KvStore.Node.Replicas;
using KvStore.Node.Transactions;
using KvStore.Shared.Updates.Json;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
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

    public static WritePlan Choose(WriteBatch batch, GroupReplica replica, ClusterMap map)
    {
        if (replica.Machine is not { } machine || batch is RetriedBatch
            || (machine.Indexes.IsEmpty && batch.Commands is { StoresValues: true } or { HasOnlyBlindWrites: true })
            || machine.Owned.Find(batch.Commands.Route.Range) is not { Descriptor.IsEtcd: false } range)
            return WritePlan.Proposed;
        var planner = new WritePlanner(replica, machine, range);
        var first = batch.Commands.First;
        if (first.Kind == CommandKind.Transaction) return planner.ChooseForTransaction(batch, map);
        if (first.Kind == CommandKind.Increment) return WritePlan.Proposed;
        if (first.Kind == CommandKind.Load && first.Puts is var puts && puts.MoveNext())
            first = CommandView.ReadPut(puts.Current);
        return planner.KeepsRemoteEntries(first.Key, first.Value) ? WritePlan.Proposed : WritePlan.Coordinated;
    }

    private WritePlan ChooseForTransaction(WriteBatch batch, ClusterMap map)
    {
        var (commands, remote) = (batch.Commands, Array.FindAll(Indexes, IsRemote));
        var mayPreview = CrossRangeRequest.MayPreview(batch, map) && !commands.UsesTurn;
        if (!(mayPreview || commands.AcrossRanges) || (remote.Length == 0 && commands.StoresValues))
            return WritePlan.Proposed;
        var transaction = commands.ReadTransaction();
        var uses = AccessedKeys.AllOf(transaction);
        var owned = machine.Owned;
        var isIndexed = uses.Exists(use => remote.Any(index => !owned.HasEntriesOf(index, use.Bounds)))
            || (commands.UsesIndexes && remote.Any(index => ChecksSeveralTenants(transaction, index)));
        // A transaction that apply refuses would lose its reservation.
        if (!transaction.Reservation.IsEmpty) return isIndexed ? WritePlan.Coordinated : WritePlan.Proposed;
        if (!mayPreview || transaction.IndexRepair is not null
            || !(transaction.AcrossRanges || CrossRangeAccessCheck.LiesIn(transaction, range.Descriptor)))
            return WritePlan.Proposed;
        // Only apply checks a fence, and stores the result that an idempotency key must return again.
        if (!uses.Exists(use => use.Writes) && commands is { Fences: null, Session.IsNamed: false })
            return WritePlan.Read;
        return isIndexed && (commands.UsesIndexes || !KeepsRemoteEntries(transaction))
            ? WritePlan.Previewed : WritePlan.Proposed;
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
