using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Transactions;

/// <summary>The result of one operation of a transaction.</summary>
public abstract record KvOperationResult
{
    private protected KvOperationResult()
    {
    }

    internal static IReadOnlyList<KvOperationResult> Of(IEnumerable<V1.TransactionResult> results) =>
        [.. results.Select(Of)];

    private static KvOperationResult Of(V1.TransactionResult result) => result.ResultCase switch
    {
        V1.TransactionResult.ResultOneofCase.Get =>
            new KvGetResult([.. result.Get.Kvs.Select(KvEntry.From)], (long)result.Get.Count, result.Get.More),
        V1.TransactionResult.ResultOneofCase.Put when result.Put.Update is { } update =>
            new KvUpdateResult(update.Key.Memory, update.Value.Memory, update.Number, update.Changed),
        V1.TransactionResult.ResultOneofCase.Put =>
            new KvPutResult(result.Put.Previous is { } previous ? KvEntry.From(previous) : null),
        V1.TransactionResult.ResultOneofCase.Delete =>
            new KvDeleteResult((long)result.Delete.Deleted, [.. result.Delete.Previous.Select(KvEntry.From)]),
        V1.TransactionResult.ResultOneofCase.Transaction =>
            new KvNestedResult(result.Transaction.Succeeded, Of(result.Transaction.Results)),
        _ => throw new FormatException("The node returned a kind of result that this client version does not know."),
    };
}

/// <summary>The result of a get or a count.</summary>
/// <param name="Entries">The entries in the requested order.</param>
/// <param name="Count">The number of entries. For a count, the number of keys in the interval.</param>
/// <param name="More">Whether the limit excluded further keys.</param>
public sealed record KvGetResult(IReadOnlyList<KvEntry> Entries, long Count, bool More) : KvOperationResult
{
    /// <summary>The first entry, or null if there is none.</summary>
    public KvEntry? Entry => Entries.Count > 0 ? Entries[0] : null;
}

/// <summary>The result of a put.</summary>
/// <param name="Previous">The previous entry, or null if it was not requested or the key did not exist.</param>
public sealed record KvPutResult(KvEntry? Previous) : KvOperationResult;

/// <summary>The result of a delete.</summary>
/// <param name="Deleted">The number of deleted keys.</param>
/// <param name="Previous">The deleted entries in key order, if they were requested.</param>
public sealed record KvDeleteResult(long Deleted, IReadOnlyList<KvEntry> Previous) : KvOperationResult;

/// <summary>The result of a nested transaction.</summary>
/// <param name="Succeeded">Whether all of its conditions held.</param>
/// <param name="Results">One result for each operation of the branch that ran.</param>
public sealed record KvNestedResult(bool Succeeded, IReadOnlyList<KvOperationResult> Results) : KvOperationResult;
