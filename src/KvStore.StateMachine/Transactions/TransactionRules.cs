using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// The validation rules for a transaction that do not depend on stored data. They are checked before the transaction is
/// proposed, to give a helpful error, and again in apply, where the result is authoritative.
/// </summary>
internal sealed class TransactionRules
{
    private readonly Colocation? _colocation;
    private readonly CommandLimits _limits;
    /// <summary>The transaction's first key. All other keys must be in the same colocation unit.</summary>
    private ReadOnlyMemory<byte>? _first;

    /// <param name="colocation">The sharding mode, or null if it is not known here, in which case only apply checks
    /// colocation.</param>
    /// <param name="limits">The size limits. Apply passes only the fixed limits, because the settings of nodes may
    /// differ.</param>
    private TransactionRules(Colocation? colocation, CommandLimits limits)
    {
        _colocation = colocation;
        _limits = limits;
    }

    /// <returns>The transaction's first key, which identifies its colocation unit.</returns>
    /// <exception cref="TransactionRefusedException">The transaction violates a rule. The message names the
    /// field.</exception>
    public static ReadOnlyMemory<byte> Check(Transaction transaction, Colocation? colocation,
        CommandLimits? limits = null)
    {
        if (!transaction.Reservation.IsEmpty && !transaction.AcrossRanges)
            throw TransactionRefusedException.Invalid(new(RefusalCode.ReservationWithinRange));
        if (transaction.Turn != 0 && !transaction.AcrossRanges)
            throw TransactionRefusedException.Invalid(new(RefusalCode.TurnWithinRange));
        if (transaction.Reservation.Length > TransactionLimits.ReservationBytesMax)
            throw TransactionRefusedException.Invalid(new(RefusalCode.InvalidReservation));
        limits ??= CommandLimits.Default;
        var rules = new TransactionRules(transaction.AcrossRanges ? null : colocation, limits);
        rules.CheckTransaction(transaction);
        DuplicateWrites.Check(transaction, transaction.AcrossRanges ? TransactionDialect.Native : limits.Dialect);
        return rules._first ?? throw TransactionRefusedException.Invalid(new(RefusalCode.TransactionWithoutKey));
    }

    private void CheckTransaction(Transaction transaction)
    {
        CheckEach(transaction.Compares, RefusalCode.InCompare, CheckCompare);
        CheckEach(transaction.Success, RefusalCode.InSuccess, CheckOperation);
        CheckEach(transaction.Failure, RefusalCode.InFailure, CheckOperation);
    }

    private static void CheckEach<T>(IReadOnlyList<T> items, RefusalCode list, Action<T> check)
    {
        for (var i = 0; i < items.Count; i++)
        {
            try
            {
                check(items[i]);
            }
            catch (TransactionRefusedException e)
            {
                throw e.At(list, i);
            }
        }
    }

    private void CheckCompare(Compare compare)
    {
        CheckKeys(compare.Key, compare.HasEnd ? compare.End : null);
        if (compare.Relation is < CompareRelation.Equal or > CompareRelation.GreaterOrEqual)
            throw TransactionRefusedException.Invalid(new(RefusalCode.UnknownRelation, (int)compare.Relation));
        if (compare.TargetCase == Compare.TargetOneofCase.None)
            throw TransactionRefusedException.Invalid(new(RefusalCode.CompareWithoutTarget));
        if (compare.TargetCase == Compare.TargetOneofCase.Exists && compare.Relation != CompareRelation.Equal)
            throw TransactionRefusedException.Invalid(new(RefusalCode.ExistsWithRelation));
        if (compare.HasUnchangedSince && compare.Relation != CompareRelation.Equal)
            throw TransactionRefusedException.Invalid(new(RefusalCode.UnchangedSinceWithRelation));
        if (compare.HasIndexUnchanged && IndexConditions.Of(compare) is null)
            throw TransactionRefusedException.Invalid(new(RefusalCode.InvalidIndexCondition));
        if (compare.TargetCase == Compare.TargetOneofCase.Value) CheckValueLength(compare.Value.Length);
    }

    private void CheckOperation(TransactionOperation operation)
    {
        switch (operation.OperationCase)
        {
            case TransactionOperation.OperationOneofCase.Get:
                CheckKeys(operation.Get.Key, operation.Get.HasEnd ? operation.Get.End : null);
                if (operation.Get.SortBy is < SortTarget.Key or > SortTarget.Value)
                    throw TransactionRefusedException.Invalid(
                        new(RefusalCode.UnknownSortOrder, (int)operation.Get.SortBy));
                break;
            case TransactionOperation.OperationOneofCase.Put:
                CheckPut(operation.Put);
                break;
            case TransactionOperation.OperationOneofCase.Delete:
                CheckKeys(operation.Delete.Key, operation.Delete.HasEnd ? operation.Delete.End : null);
                break;
            case TransactionOperation.OperationOneofCase.Transaction:
                CheckTransaction(operation.Transaction);
                break;
            default:
                throw TransactionRefusedException.Invalid(new(RefusalCode.EmptyOperation));
        }
    }

    private void CheckPut(TransactionPut put)
    {
        CheckKeys(put.Key, null);
        CheckValueLength(put.Value.Length);
        if (put.KeepValue && !put.Value.IsEmpty)
            throw TransactionRefusedException.Invalid(new(RefusalCode.ValueWithKeepValue));
        if (put.HasIncrement && (put.KeepValue || !put.Value.IsEmpty))
            throw TransactionRefusedException.Invalid(new(RefusalCode.IncrementWithValue));
        if (put.KeepLease && put.Lease != LeaseAttachments.None)
            throw TransactionRefusedException.Invalid(new(RefusalCode.LeaseWithKeepLease));
        if (put.KeepLease && put.TtlMs != 0)
            throw TransactionRefusedException.Invalid(new(RefusalCode.TtlWithKeepLease));
        if (new TtlRequest(put.TtlMs, put.KeepTtl).Refusal(put.Lease) is { } reason)
            throw TransactionRefusedException.Invalid(reason);
        if (put.Update is not null) CheckUpdate(put);
    }

    /// <summary>
    /// Checks the form of an update. Patches are parsed only when they are executed, so that a malformed patch does not
    /// refuse the other commands of its batch.
    /// </summary>
    private void CheckUpdate(TransactionPut put)
    {
        if (put.Update.KindCase == AtomicUpdate.KindOneofCase.None
            || put.HasIncrement || put.KeepValue || put.KeepLease || !put.Value.IsEmpty)
            throw TransactionRefusedException.Invalid(new(RefusalCode.MalformedUpdate));
        if (put.Update.InitialTtlMs > KeyTtl.MillisecondsMax)
            throw TransactionRefusedException.Invalid(
                new(RefusalCode.InitialTtlTooLong, put.Update.InitialTtlMs, KeyTtl.MillisecondsMax));
        if (put.Update.Increment is { Label.IsEmpty: false } increment)
            CheckValueLength(increment.Label.Length + DecimalInteger.BytesMax);
        if (put.Update.NumberedPut is not { } numbered) return;
        if (numbered.Prefix.IsEmpty || numbered.Values.Count == 0)
            throw TransactionRefusedException.Invalid(new(RefusalCode.EmptyNumberedPut));
        var created = AccessedKeys.Of(numbered);
        CheckKeys(created.Key, created.End);
        foreach (var value in numbered.Values) CheckValueLength(value.Length);
    }

    private void CheckValueLength(int bytes)
    {
        if (bytes > _limits.ValueBytesMax)
            throw TransactionRefusedException.Invalid(new(RefusalCode.ValueTooLong, bytes, _limits.ValueBytesMax));
    }

    private void CheckKeys(ByteString key, ByteString? end)
    {
        if (key.Length > _limits.LongestKey)
            throw TransactionRefusedException.Invalid(new(RefusalCode.KeyTooLong, key.Length, _limits.LongestKey));
        if (key.IsEmpty && (end is null || _colocation == Colocation.ByPrefix))
            throw TransactionRefusedException.Invalid(new(RefusalCode.EmptyKey));
        if (end is not null && end.Length > _limits.LongestKey + 1)
            throw TransactionRefusedException.Invalid(new(RefusalCode.EndTooLong, end.Length, _limits.LongestKey + 1));
        if (end is { IsEmpty: false } && end.Span.SequenceCompareTo(key.Span) <= 0)
            throw TransactionRefusedException.Invalid(new(RefusalCode.EmptyInterval, end.Span, key.Span));
        _first ??= key.Memory;
        if (_colocation is { } rule) CheckUnit(new ColocationUnit(rule, _first.Value.Span), key, end);
    }

    private void CheckUnit(ColocationUnit unit, ByteString key, ByteString? end)
    {
        if (end is null ? unit.Contains(key.Span) : unit.Contains(key.Span, end.Span)) return;
        if (!unit.Contains(key.Span))
            throw NotColocated(
                new(RefusalCode.KeysNotColocated, key.Span, _first!.Value.Span), key.Memory, _first.Value);
        Refusal refusal = end!.IsEmpty ? new(RefusalCode.OpenIntervalNotColocated, key.Span)
            : new(RefusalCode.IntervalNotColocated, end.Span, key.Span);
        throw NotColocated(refusal, key.Memory, end.Memory);
    }

    private static TransactionRefusedException NotColocated(Refusal refusal, ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte> other) => new(CommandStatus.NotColocated, refusal) { Keys = new(key, other) };
}
