using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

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
            throw TransactionRefusedException.Invalid($"reservation: requires across_ranges");
        if (transaction.Turn != 0 && !transaction.AcrossRanges)
            throw TransactionRefusedException.Invalid($"turn: requires across_ranges");
        if (transaction.Reservation.Length > TransactionLimits.ReservationBytesMax)
            throw TransactionRefusedException.Invalid($"reservation: is not a token that ReserveKeys has returned");
        limits ??= CommandLimits.Default;
        var rules = new TransactionRules(transaction.AcrossRanges ? null : colocation, limits);
        rules.CheckTransaction(transaction);
        DuplicateWrites.Check(transaction, transaction.AcrossRanges ? TransactionDialect.Native : limits.Dialect);
        return rules._first ?? throw TransactionRefusedException.Invalid($"the transaction names no key");
    }

    private void CheckTransaction(Transaction transaction)
    {
        CheckEach(transaction.Compares, "compares", CheckCompare);
        CheckEach(transaction.Success, "success", CheckOperation);
        CheckEach(transaction.Failure, "failure", CheckOperation);
    }

    private static void CheckEach<T>(IReadOnlyList<T> items, string list, Action<T> check)
    {
        for (var i = 0; i < items.Count; i++)
        {
            try
            {
                check(items[i]);
            }
            catch (TransactionRefusedException e)
            {
                throw e.At($"{list}[{i}].");
            }
        }
    }

    private void CheckCompare(Compare compare)
    {
        CheckKeys(compare.Key, compare.HasEnd ? compare.End : null);
        if (compare.Relation is < CompareRelation.Equal or > CompareRelation.GreaterOrEqual)
            throw TransactionRefusedException.Invalid($"relation: {(int)compare.Relation} is not known to this node");
        if (compare.TargetCase == Compare.TargetOneofCase.None)
            throw TransactionRefusedException.Invalid($"target: none is given");
        if (compare.TargetCase == Compare.TargetOneofCase.Exists && compare.Relation != CompareRelation.Equal)
            throw TransactionRefusedException.Invalid($"relation: exists takes EQUAL only");
        if (compare.HasUnchangedSince && compare.Relation != CompareRelation.Equal)
            throw TransactionRefusedException.Invalid($"relation: unchanged_since can be used only with EQUAL");
        if (compare.TargetCase == Compare.TargetOneofCase.Value) CheckValue(compare.Value);
    }

    private void CheckOperation(TransactionOperation operation)
    {
        switch (operation.OperationCase)
        {
            case TransactionOperation.OperationOneofCase.Get:
                CheckKeys(operation.Get.Key, operation.Get.HasEnd ? operation.Get.End : null);
                if (operation.Get.SortBy is < SortTarget.Key or > SortTarget.Value)
                    throw TransactionRefusedException.Invalid(
                        $"sort_by: {(int)operation.Get.SortBy} is not known to this node");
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
                throw TransactionRefusedException.Invalid($"holds no operation");
        }
    }

    private void CheckPut(TransactionPut put)
    {
        CheckKeys(put.Key, null);
        CheckValue(put.Value);
        if (put.KeepValue && !put.Value.IsEmpty)
            throw TransactionRefusedException.Invalid($"value: must be empty with keep_value");
        if (put.HasIncrement && (put.KeepValue || !put.Value.IsEmpty))
            throw TransactionRefusedException.Invalid($"increment: cannot be combined with value or keep_value");
        if (put.KeepLease && put.Lease != LeaseAttachments.None)
            throw TransactionRefusedException.Invalid($"lease: must be 0 with keep_lease");
        if (put.KeepLease && put.TtlMs != 0)
            throw TransactionRefusedException.Invalid($"ttl_ms: must be 0 with keep_lease");
        if (new TtlRequest(put.TtlMs, put.KeepTtl).Refusal(put.Lease) is { } reason)
            throw TransactionRefusedException.Invalid($"{reason}");
    }

    private void CheckValue(ByteString value)
    {
        if (value.Length > _limits.ValueBytesMax)
            throw TransactionRefusedException.Invalid(
                $"value is {value.Length} bytes long; the limit is {_limits.ValueBytesMax}");
    }

    private void CheckKeys(ByteString key, ByteString? end)
    {
        if (key.Length > _limits.LongestKey)
            throw TransactionRefusedException.Invalid(
                $"key is {key.Length} bytes long; the limit is {_limits.LongestKey}");
        if (key.IsEmpty && (end is null || _colocation == Colocation.ByPrefix))
            throw TransactionRefusedException.Invalid($"key is empty");
        if (end is not null && end.Length > _limits.LongestKey + 1)
            throw TransactionRefusedException.Invalid(
                $"end is {end.Length} bytes long; the limit is {_limits.LongestKey + 1}");
        if (end is { IsEmpty: false } && end.Span.SequenceCompareTo(key.Span) <= 0)
            throw TransactionRefusedException.Invalid(
                $"end: {KeyText.Of(end.Span)} does not lie above key {KeyText.Of(key.Span)}");
        _first ??= key.Memory;
        if (_colocation is { } rule) CheckUnit(new ColocationUnit(rule, _first.Value.Span), key, end);
    }

    private void CheckUnit(ColocationUnit unit, ByteString key, ByteString? end)
    {
        if (end is null ? unit.Contains(key.Span) : unit.Contains(key.Span, end.Span)) return;
        throw unit.Contains(key.Span)
            ? NotColocated("end", end!.IsEmpty ? "the end of the keyspace" : KeyText.Of(end.Span), key.Span,
                new NonColocatedKeys(key.Memory, end.Memory))
            : NotColocated("key", KeyText.Of(key.Span), _first!.Value.Span,
            new NonColocatedKeys(key.Memory, _first.Value));
    }

    private static TransactionRefusedException NotColocated(string field, string name, ReadOnlySpan<byte> key,
        NonColocatedKeys keys) => new(CommandStatus.NotColocated,
        $"{field}: {name} and {KeyText.Of(key)} are not colocated: a transaction takes in only keys with the same "
        + "prefix up to the first '/'")
        {
            Keys = keys,
        };
}
