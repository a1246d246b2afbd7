using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;

namespace KvStore.Server.Keys;

/// <summary>Finds the key that routes a transaction, which is its first key.</summary>
internal static class TransactionKey
{
    /// <summary>Bounds the recursion. The actual nesting limit is lower and is checked later.</summary>
    private const int DepthMax = 64;

    /// <exception cref="NodeException">The transaction contains no key.</exception>
    public static ByteString Of(TransactionRequest transaction) =>
        Find(transaction, 0)
            ?? throw NodeException.Invalid("the transaction must contain at least one key");

    private static ByteString? Find(TransactionRequest transaction, int depth)
    {
        if (transaction.Compares.Count > 0) return transaction.Compares[0].Key;
        if (depth == DepthMax) return null;
        return transaction.Success.Concat(transaction.Failure).Select(operation => Find(operation, depth))
            .FirstOrDefault(key => key is not null);
    }

    private static ByteString? Find(TransactionOperation operation, int depth) => operation.OperationCase switch
    {
        TransactionOperation.OperationOneofCase.Get => operation.Get.Key,
        TransactionOperation.OperationOneofCase.Put => operation.Put.Key,
        TransactionOperation.OperationOneofCase.Delete => operation.Delete.Key,
        TransactionOperation.OperationOneofCase.Transaction => Find(operation.Transaction, depth + 1),
        _ => null,
    };
}
