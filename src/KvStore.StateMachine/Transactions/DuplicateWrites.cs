using Google.Protobuf;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Finds keys that two operations of one branch could both write, either with two puts or with a put and a delete. The
/// two branches of a nested transaction do not conflict, because only one of them runs. The check ignores the stored
/// data, so a given transaction either always or never fails it.
/// </summary>
/// <remarks>
/// The etcd dialect allows two overlaps, because etcd accepts them. A put may lie inside a delete that extends to the
/// end of the keyspace. One nested transaction may also put a key that another nested transaction deletes. In both
/// cases the operations take effect in order.
/// </remarks>
internal sealed class DuplicateWrites(TransactionDialect dialect)
{
    /// <summary>
    /// Each write has an owner, which is normally the index of its operation, and a put may overlap a delete only if
    /// both have the same owner. The etcd dialect uses this value as the owner of all writes in nested transactions, so
    /// that they may overlap.
    /// </summary>
    private const int AnyNested = -1;

    /// <summary>
    /// A put, with the index of the operation in the current branch that contains it. A put and a delete may overlap
    /// only if they have the same owner.
    /// </summary>
    private readonly record struct Put(ReadOnlyMemory<byte> Key, int Operation, int Owner);
    private readonly record struct Deletion(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End, int Owner);

    private readonly List<Put> _puts = [];
    private readonly List<Deletion> _deletions = [];

    /// <exception cref="TransactionRefusedException">A key could be written twice. The message names the
    /// key.</exception>
    public static void Check(Transaction transaction, TransactionDialect dialect)
    {
        Collect(transaction.Success, dialect);
        Collect(transaction.Failure, dialect);
    }

    private static DuplicateWrites Collect(IReadOnlyList<TransactionOperation> operations, TransactionDialect dialect)
    {
        var writes = new DuplicateWrites(dialect);
        for (var i = 0; i < operations.Count; i++)
        {
            switch (operations[i].OperationCase)
            {
                case TransactionOperation.OperationOneofCase.Put:
                    writes._puts.Add(new Put(operations[i].Put.Key.Memory, i, i));
                    break;
                case TransactionOperation.OperationOneofCase.Delete:
                    var delete = operations[i].Delete;
                    if (dialect == TransactionDialect.Etcd && delete is { HasEnd: true, End.IsEmpty: true }) break;
                    writes._deletions.Add(
                        new Deletion(delete.Key.Memory, delete.HasEnd ? delete.End.Memory : After(delete.Key), i));
                    break;
                case TransactionOperation.OperationOneofCase.Transaction:
                    writes.Take(Collect(operations[i].Transaction.Success, dialect), i);
                    writes.Take(Collect(operations[i].Transaction.Failure, dialect), i);
                    break;
            }
        }
        writes.ThrowIfDuplicate();
        return writes;
    }

    private void Take(DuplicateWrites inner, int operation)
    {
        var owner = dialect == TransactionDialect.Etcd ? AnyNested : operation;
        foreach (var put in inner._puts) _puts.Add(new Put(put.Key, operation, owner));
        foreach (var deletion in inner._deletions) _deletions.Add(deletion with { Owner = owner });
    }

    private void ThrowIfDuplicate()
    {
        if (_puts.Count == 0 || _puts.Count + _deletions.Count == 1) return;
        _puts.Sort(
            static (a, b) => a.Key.Span.SequenceCompareTo(b.Key.Span) is var byKey and not 0
                ? byKey : a.Operation.CompareTo(b.Operation));
        for (var i = 1; i < _puts.Count; i++)
            if (_puts[i].Operation != _puts[i - 1].Operation && _puts[i].Key.Span.SequenceEqual(_puts[i - 1].Key.Span))
                throw Twice(_puts[i].Key.Span);
        if (_deletions.Count == 0) return;
        var nextOfOther = NextOfOtherOwner();
        foreach (var deletion in _deletions)
        {
            var i = LowerBound(deletion.Start.Span);
            if (i < _puts.Count && _puts[i].Owner == deletion.Owner) i = nextOfOther[i];
            if (i < _puts.Count && (deletion.End.IsEmpty || _puts[i].Key.Span.SequenceCompareTo(deletion.End.Span) < 0))
                throw Twice(_puts[i].Key.Span);
        }
    }

    /// <summary>
    /// Returns, for each put in key order, the index of the next put with a different owner (normally, of a different
    /// operation). A delete can then skip the puts that it may overlap, and is checked in logarithmic time.
    /// </summary>
    private int[] NextOfOtherOwner()
    {
        var next = new int[_puts.Count];
        next[^1] = _puts.Count;
        for (var i = _puts.Count - 2; i >= 0; i--) next[i] = _puts[i].Owner == _puts[i + 1].Owner ? next[i + 1] : i + 1;
        return next;
    }

    private int LowerBound(ReadOnlySpan<byte> key)
    {
        int low = 0, high = _puts.Count;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (_puts[middle].Key.Span.SequenceCompareTo(key) < 0) low = middle + 1;
            else high = middle;
        }
        return low;
    }

    private static byte[] After(ByteString key) => [.. key.Span, 0];

    private static TransactionRefusedException Twice(ReadOnlySpan<byte> key) =>
        TransactionRefusedException.Invalid(new(RefusalCode.DuplicateKey, key));
}
