using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Finds keys that two operations of one branch could both write: two puts, or a put and a delete. The branches of a
/// nested transaction exclude each other. It looks at the transaction alone, not at what is stored, so that a program
/// either always or never gets the error.
/// </summary>
internal sealed class DuplicateWrites
{
    /// <summary>A put or a deleted interval, by the operation of the list at hand that holds it.</summary>
    private readonly record struct Put(ReadOnlyMemory<byte> Key, int Operation);
    private readonly record struct Deletion(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End, int Operation);

    private readonly List<Put> _puts = [];
    private readonly List<Deletion> _deletions = [];

    /// <exception cref="TransactionRefusedException">There is one; names it.</exception>
    public static void Check(Transaction transaction)
    {
        Collect(transaction.Success);
        Collect(transaction.Failure);
    }

    private static DuplicateWrites Collect(IReadOnlyList<TransactionOperation> operations)
    {
        var writes = new DuplicateWrites();
        for (var i = 0; i < operations.Count; i++)
        {
            switch (operations[i].OperationCase)
            {
                case TransactionOperation.OperationOneofCase.Put:
                    writes._puts.Add(new Put(operations[i].Put.Key.Memory, i));
                    break;
                case TransactionOperation.OperationOneofCase.Delete:
                    var delete = operations[i].Delete;
                    writes._deletions.Add(
                        new Deletion(delete.Key.Memory, delete.HasEnd ? delete.End.Memory : After(delete.Key), i));
                    break;
                case TransactionOperation.OperationOneofCase.Transaction:
                    writes.Take(Collect(operations[i].Transaction.Success), i);
                    writes.Take(Collect(operations[i].Transaction.Failure), i);
                    break;
            }
        }
        writes.ThrowIfTwice();
        return writes;
    }

    private void Take(DuplicateWrites inner, int operation)
    {
        foreach (var put in inner._puts) _puts.Add(put with { Operation = operation });
        foreach (var deletion in inner._deletions) _deletions.Add(deletion with { Operation = operation });
    }

    private void ThrowIfTwice()
    {
        if (_puts.Count == 0 || _puts.Count + _deletions.Count == 1) return;
        _puts.Sort(
            static (a, b) => a.Key.Span.SequenceCompareTo(b.Key.Span) is var byKey and not 0
                ? byKey : a.Operation.CompareTo(b.Operation));
        for (var i = 1; i < _puts.Count; i++)
            if (_puts[i].Operation != _puts[i - 1].Operation && _puts[i].Key.Span.SequenceEqual(_puts[i - 1].Key.Span))
                throw Twice(_puts[i].Key.Span);
        if (_deletions.Count == 0) return;
        var nextOfOther = NextOfOtherOperation();
        foreach (var deletion in _deletions)
        {
            var i = LowerBound(deletion.Start.Span);
            if (i < _puts.Count && _puts[i].Operation == deletion.Operation) i = nextOfOther[i];
            if (i < _puts.Count && (deletion.End.IsEmpty || _puts[i].Key.Span.SequenceCompareTo(deletion.End.Span) < 0))
                throw Twice(_puts[i].Key.Span);
        }
    }

    /// <summary>
    /// For each put the next one that is not of the same operation, so that each deletion is checked in logarithmic
    /// time.
    /// </summary>
    private int[] NextOfOtherOperation()
    {
        var next = new int[_puts.Count];
        next[^1] = _puts.Count;
        for (var i = _puts.Count - 2; i >= 0;
             i--)
            next[i] = _puts[i].Operation == _puts[i + 1].Operation ? next[i + 1] : i + 1;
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
        TransactionRefusedException.Invalid($"key {KeyText.Of(key)} {RefusalTexts.DuplicateKey}");
}
