using KvStore.Client.Transactions;
using KvStore.Shared.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Updates;

/// <summary>
/// One attempt of <see cref="UpdateFallback"/> to run a transaction on a cluster without atomic updates. Using the
/// values that the client has read, it replaces each update with ordinary puts, and each integer comparison with a
/// condition that is always true or always false. The rewritten transaction is nested in an outer transaction, which
/// checks that the keys that were read have not changed.
/// </summary>
internal sealed class EmulatedTransaction
{
    private readonly Dictionary<KvBytes, KvEntry> _entries;
    private readonly HashSet<KvBytes> _usedKeys = [];
    private readonly Branch _success, _failure;

    /// <param name="original">The caller's transaction.</param>
    /// <param name="entries">The entries that were read. Any other key is assumed not to exist.</param>
    public EmulatedTransaction(V1.TransactionRequest original, IEnumerable<KvEntry?> entries)
    {
        _entries = entries.OfType<KvEntry>().ToDictionary(entry => entry.Key);
        (_success, _failure) = (Rewrite(original.Success), Rewrite(original.Failure));
        var rewritten = new V1.TransactionRequest
        {
            Compares = { original.Compares.Select(Rewrite) },
            Success = { _success.Operations }, Failure = { _failure.Operations },
        };
        Request = new V1.TransactionRequest
        {
            AcrossRanges = original.AcrossRanges, Reservation = original.Reservation, Turn = original.Turn,
            Success = { new V1.TransactionOperation { Transaction = rewritten } },
        };
        // Add an always-true condition on the original transaction's first key, so that it remains the first key. That
        // key routes the transaction and selects the range whose revision is returned.
        if (KvTransaction.FirstKey(original) is { IsEmpty: false } first)
            Request.Compares.Add(Constant(first.Memory, holds: true));
        Request.Compares.AddRange(_usedKeys.Select(
            key => KvCompare.ModRevision(key).EqualTo(_entries.GetValueOrDefault(key).ModRevision).Condition));
    }

    public V1.TransactionRequest Request { get; }

    /// <summary>The keys on which the rewritten transaction depends.</summary>
    public IEnumerable<KvBytes> UsedKeys => _usedKeys;

    /// <summary>Converts the result of a successful <see cref="Request"/> to that of the original.</summary>
    /// <exception cref="KvException">An update of the selected branch was refused.</exception>
    public KvTransactionResult Translate(KvTransactionResult result)
    {
        var inner = result.Nested(0);
        var branch = inner.Succeeded ? _success : _failure;
        if (branch.Refusal is { } refusal) throw refusal;
        return new(inner.Succeeded, result.Revision,
            [.. inner.Results.Zip(branch.Results, (returned, computed) => computed ?? returned)]);
    }

    private static V1.Compare Constant(KvBytes key, bool holds) =>
        (holds ? KvCompare.Version(key).AtLeast(0) : KvCompare.Version(key).LessThan(0)).Condition;

    private V1.Compare Rewrite(V1.Compare compare)
    {
        if (!compare.HasInteger) return compare;
        long number = 0;
        var isInteger = Find(compare.Key.Memory) is not { } entry
            || DecimalInteger.TryParse(entry.Value.Span, out number);
        return Constant(compare.Key.Memory, isInteger && compare.Relation switch
        {
            V1.CompareRelation.Equal => number == compare.Integer,
            V1.CompareRelation.NotEqual => number != compare.Integer,
            V1.CompareRelation.Less => number < compare.Integer,
            V1.CompareRelation.Greater => number > compare.Integer,
            V1.CompareRelation.LessOrEqual => number <= compare.Integer,
            _ => number >= compare.Integer,
        });
    }

    private Branch Rewrite(IEnumerable<V1.TransactionOperation> operations)
    {
        var (branch, evaluator) = (new Branch([], []), new UpdateEvaluator());
        try
        {
            foreach (var operation in operations)
            {
                var update = operation.Put?.Update is null ? null : LocalUpdate.Compute(operation.Put, Find, evaluator);
                branch.Results.Add(update?.Result);
                branch.Operations.Add(update is null
                    ? operation : KvOperation.Nested([], update.Puts.Select(put => put.ToOperation()), []).Message);
            }
            return branch;
        }
        catch (KvException refusal)
        {
            // An update of this branch was refused. Make the branch write nothing, and keep the exception, which is
            // thrown only if the transaction's conditions select this branch.
            return new Branch([], [], refusal);
        }
    }

    private KvEntry? Find(KvBytes key)
    {
        _usedKeys.Add(key);
        return _entries.TryGetValue(key, out var entry) ? entry : null;
    }

    /// <summary>
    /// The rewritten operations of a transaction's success or failure branch. Each operation has a result that the
    /// client computed if it was an atomic update, and null otherwise.
    /// </summary>
    private sealed record Branch(List<V1.TransactionOperation> Operations, List<KvOperationResult?> Results,
        KvException? Refusal = null);
}
