using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>Recognizes the transactions that are calls on one key, such as an atomic update.</summary>
internal static class SingleKey
{
    /// <summary>Whether a transaction names only the key, and a node applies it as one command of a batch.</summary>
    public static bool IsAllOf(TransactionRequest transaction, ByteString key)
    {
        if (transaction.AcrossRanges) return false;
        foreach (var compare in transaction.Compares)
            if (compare.HasEnd || compare.HasUnchangedSince || compare.Key != key) return false;
        return Operations(transaction).All(operation => KeyOf(operation) == key);
    }

    /// <summary>Whether the result of such a transaction can contain the key's value, unless it is a number.</summary>
    public static bool MayReturnValue(TransactionRequest transaction) => Operations(transaction).Any(operation =>
        operation is { Get.KeysOnly: false } or { Delete.ReturnPrevious: true } or { Put.ReturnPrevious: true }
        || operation.Put?.Update is { OmitValue: false } and ({ HasJsonPatch: true } or { HasJsonMergePatch: true }));

    private static IEnumerable<TransactionOperation> Operations(TransactionRequest transaction) =>
        transaction.Failure.Count == 0 ? transaction.Success : transaction.Success.Concat(transaction.Failure);

    private static ByteString? KeyOf(TransactionOperation operation) => operation switch
    {
        { Get: { HasEnd: false } get } => get.Key,
        { Delete: { HasEnd: false } delete } => delete.Key,
        { Put: { } put } when put.Update?.NumberedPut is null => put.Key,
        _ => null,
    };
}
