using Google.Protobuf;
using Google.Protobuf.Collections;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Transactions;

/// <summary>
/// Builds a transaction. If all conditions of <see cref="When"/> hold, the operations of <see cref="Then"/> run in
/// order, and otherwise those of <see cref="Else"/>. The transaction is atomic, and all its writes have one revision.
/// Operations see the writes of earlier operations. The client's retries apply it at most once and return the original
/// result. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// All keys and intervals must be in one colocation unit. A unit consists of the keys that share the prefix up to and
/// including the first <c>/</c>, and a key without <c>/</c> is its own unit. In the keyspace <c>etcd</c>, the
/// whole keyspace is one unit.
/// </para>
/// <para>
/// The transaction and its results are each limited to 4 MiB minus 8 KiB. It can nest 8 levels deep and examine
/// 1,000,000 keys. Two operations of one branch must not write the same key, but may both delete it. All conditions,
/// including nested ones, are evaluated before any write.
/// </para>
/// </remarks>
public sealed class KvTransaction
{
    /// <summary>The nodes take 4 MiB, and the rest of the request needs some of it.</summary>
    internal const int BytesMax = (4 << 20) - (8 << 10);

    private readonly Func<KvTransaction, KvWriteOptions?, CancellationToken, ValueTask<KvTransactionResult>> _commit;
    private readonly V1.TransactionRequest _request = new();

    /// <summary>
    /// Creates a transaction whose commit a test implements. <see cref="KvKeyspace.Transaction"/> returns real ones.
    /// </summary>
    /// <param name="commit">The callback that receives the arguments of each <see cref="CommitAsync"/>.</param>
    public KvTransaction(Func<KvWriteOptions?, CancellationToken, ValueTask<KvTransactionResult>> commit)
    {
        ArgumentNullException.ThrowIfNull(commit);
        _commit = (_, options, cancellationToken) => commit(options, cancellationToken);
    }

    internal KvTransaction(KvKeyspace keyspace) =>
        _commit =
            (transaction, options, cancellationToken) => transaction.SendAsync(keyspace, options, cancellationToken);

    /// <summary>
    /// Adds conditions, all of which must hold. Without conditions, the operations of <see cref="Then"/> run.
    /// </summary>
    public KvTransaction When(params IEnumerable<KvCompare> compares)
    {
        _request.Compares.AddRange(compares.Select(c => c.Message));
        return this;
    }

    /// <summary>Adds operations that run if all conditions hold.</summary>
    public KvTransaction Then(params IEnumerable<KvOperation> operations)
    {
        _request.Success.AddRange(operations.Select(o => o.Message));
        return this;
    }

    /// <summary>Adds operations that run if any condition does not hold.</summary>
    public KvTransaction Else(params IEnumerable<KvOperation> operations)
    {
        _request.Failure.AddRange(operations.Select(o => o.Message));
        return this;
    }

    /// <summary>Executes the transaction. Each further call executes it again, as a new transaction.</summary>
    /// <exception cref="KvNotColocatedException">A key is in a different colocation unit than the first key. The
    /// exception names both.</exception>
    /// <exception cref="KvInvalidArgumentException">A branch could write a key twice, a limit is exceeded, or the
    /// transaction has no key.</exception>
    /// <exception cref="KvLeaseNotFoundException">A put names a lease that does not exist, has expired or was
    /// revoked.</exception>
    /// <exception cref="KvPreconditionFailedException">The current state does not allow an operation, such as keeping a
    /// property of a missing key.</exception>
    /// <exception cref="KvFencedException">The fencing token no longer holds the lock.</exception>
    /// <exception cref="KvSessionExpiredException">The client session expired, so the outcome is unknown.</exception>
    public ValueTask<KvTransactionResult> CommitAsync(KvWriteOptions? options = null,
        CancellationToken cancellationToken = default) => _commit(this, options, cancellationToken);

    private ValueTask<KvTransactionResult> SendAsync(KvKeyspace keyspace, KvWriteOptions? options,
        CancellationToken cancellationToken)
    {
        var key = FirstKey(_request)
            ?? throw new KvInvalidArgumentException("The transaction must contain at least one key.");
        var bytes = _request.ToByteArray();
        if (bytes.Length > BytesMax)
            throw new KvInvalidArgumentException($"The transaction has {bytes.Length} bytes; the limit is {BytesMax}.");
        return keyspace.CommitAsync(key, bytes, UsesTtl(_request), options, cancellationToken);
    }

    private static bool UsesTtl(V1.TransactionRequest transaction) =>
        UsesTtl(transaction.Success) || UsesTtl(transaction.Failure);

    private static bool UsesTtl(RepeatedField<V1.TransactionOperation> operations)
    {
        for (var i = 0; i < operations.Count; i++)
        {
            if (operations[i].Put is { TtlMs: not 0 } or { KeepTtl: true }) return true;
            if (operations[i].Transaction is { } nested && UsesTtl(nested)) return true;
        }
        return false;
    }

    private static ByteString? FirstKey(V1.TransactionRequest transaction) =>
        transaction.Compares.Count > 0
            ? transaction.Compares[0].Key
            : transaction.Success.Concat(transaction.Failure).Select(FirstKey).FirstOrDefault(k => k is not null);

    private static ByteString? FirstKey(V1.TransactionOperation operation) => operation.OperationCase switch
    {
        V1.TransactionOperation.OperationOneofCase.Get => operation.Get.Key,
        V1.TransactionOperation.OperationOneofCase.Put => operation.Put.Key,
        V1.TransactionOperation.OperationOneofCase.Delete => operation.Delete.Key,
        _ => FirstKey(operation.Transaction),
    };
}
