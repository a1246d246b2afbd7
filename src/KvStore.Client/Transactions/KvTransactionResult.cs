using KvStore.Shared.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Transactions;

/// <summary>The result of a transaction.</summary>
/// <param name="Succeeded">Whether all conditions held, so that the operations of <see cref="KvTransaction.Then"/>
/// ran.</param>
/// <param name="Revision">The transaction's revision, or the range's current revision if it wrote nothing.</param>
/// <param name="Results">One result for each operation that ran, in order.</param>
public sealed record KvTransactionResult(bool Succeeded, ulong Revision, IReadOnlyList<KvOperationResult> Results)
{
    /// <summary>
    /// Explains an integer condition that was false because the stored value is not an integer, or is null. It covers
    /// nested transactions too.
    /// </summary>
    public string? Warning { get; init; }

    /// <summary>Returns the result of the get at an index of the branch that ran.</summary>
    /// <exception cref="InvalidOperationException">The branch has no get at that index.</exception>
    public KvGetResult Get(int index) => At<KvGetResult>(index);

    /// <summary>Returns the result of the put at an index of the branch that ran.</summary>
    /// <exception cref="InvalidOperationException">The branch has no put at that index.</exception>
    public KvPutResult Put(int index) => At<KvPutResult>(index);

    /// <summary>Returns the result of the update or increment at an index of the branch that ran.</summary>
    /// <exception cref="InvalidOperationException">The branch has no update at that index.</exception>
    public KvUpdateResult Update(int index) => At<KvUpdateResult>(index);

    /// <summary>Returns the result of the delete at an index of the branch that ran.</summary>
    /// <exception cref="InvalidOperationException">The branch has no delete at that index.</exception>
    public KvDeleteResult Delete(int index) => At<KvDeleteResult>(index);

    /// <summary>Returns the result of the nested transaction at an index of the branch that ran.</summary>
    /// <exception cref="InvalidOperationException">The branch has no nested transaction at that index.</exception>
    public KvNestedResult Nested(int index) => At<KvNestedResult>(index);

    internal static KvTransactionResult Parse(byte[] response, ulong revision)
    {
        var message = V1.TransactionResponse.Parser.ParseFrom(response);
        return new KvTransactionResult(message.Succeeded, revision, KvOperationResult.Of(message.Results))
        {
            Warning = WarningOf(message),
        };
    }

    private static string? WarningOf(V1.TransactionResponse response)
    {
        if (response.NonInteger is { } cause) return ValueFlaws.DescribeCondition(cause.Compare, (ValueFlaw)cause.Flaw);
        for (var i = 0; i < response.Results.Count; i++)
            if (response.Results[i].Transaction is { } nested && WarningOf(nested) is { } warning)
                return FormattableString.Invariant($"in the nested transaction at index {i}, {warning}");
        return null;
    }

    private T At<T>(int index) where T : KvOperationResult =>
        index >= 0 && index < Results.Count && Results[index] is T result
        ? result
        : throw new InvalidOperationException(
            $"The branch that ran ({(Succeeded ? "then" : "else")}) has no {typeof(T).Name} at index {index}. It has "
            + $"{Results.Count} results.");
}
