using System.ComponentModel;
using Google.Protobuf;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Transactions;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Transactions;

/// <summary>
/// Builds a transaction. If all conditions of <see cref="When"/> hold, the operations of <see cref="Then"/> run in
/// order, and otherwise those of <see cref="Else"/>. The transaction is atomic, and its writes have one revision in
/// each range. Operations see the writes of earlier operations. The client's retries apply it at most once and return
/// the original result. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// A transaction can use any keys and intervals of its keyspace. If they belong to several Raft groups, it takes more
/// consensus rounds, and <see cref="KvTransactionResult.Revision"/> belongs to the range of the first key. A key that
/// it writes and then reads in another group is returned with revision 0.
/// </para>
/// <para>
/// The transaction and its results are each limited to 4 MiB minus 8 KiB. It can nest 8 levels deep and examine
/// 1,000,000 keys. Two operations of one branch must not write the same key, but may both delete it. All conditions,
/// including nested ones, are evaluated before any write.
/// </para>
/// </remarks>
public sealed class KvTransaction
{
    private readonly Func<KvTransaction, KvWriteOptions?, CancellationToken, ValueTask<KvTransactionResult>> _commit;
    private readonly V1.TransactionRequest _request;

    /// <summary>
    /// Creates a transaction whose commit a test implements. <see cref="KvKeyspace.Transaction"/> returns real ones.
    /// </summary>
    /// <param name="commit">The callback that receives the arguments of each <see cref="CommitAsync"/>.</param>
    public KvTransaction(Func<KvWriteOptions?, CancellationToken, ValueTask<KvTransactionResult>> commit)
    {
        ArgumentNullException.ThrowIfNull(commit);
        _request = new();
        _commit = (_, options, cancellationToken) => commit(options, cancellationToken);
    }

    internal KvTransaction(KvKeyspace keyspace, V1.TransactionRequest? request = null)
    {
        (Keyspace, _request) = (keyspace, request ?? new());
        _commit = static (transaction, options, cancellationToken) =>
            transaction.SendAsync(transaction.Keyspace!, options, cancellationToken);
    }

    /// <summary>The keyspace of the transaction, or null if a test implements the commit.</summary>
    internal KvKeyspace? Keyspace { get; }

    /// <summary>
    /// Adds conditions, all of which must hold. Without conditions, the operations of <see cref="Then"/> run.
    /// </summary>
    public KvTransaction When(params IEnumerable<KvCompare> compares)
    {
        _request.Compares.AddRange(compares.Select(c => c.Condition));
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

    /// <summary>
    /// Never needed, because a transaction can use any keys without it. It only keeps the transaction out of the
    /// batches of other writes.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvTransaction AcrossRanges()
    {
        _request.AcrossRanges = true;
        return this;
    }

    /// <summary>Executes the transaction. Each further call executes it again, as a new transaction.</summary>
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

    internal bool IsEmpty => FirstKey(_request) is null;

    /// <summary>Takes over the key locks of a reservation, and releases them when the transaction has run.</summary>
    internal KvTransaction TakingOver(ByteString reservation)
    {
        _request.Reservation = reservation;
        return this;
    }

    /// <summary>
    /// Attaches the leader's permission to update a contended key next (a turn). The key must be that of the
    /// transaction's first condition. The commit ends the turn, so that the leader can grant one to the next client. 0
    /// means that the transaction has no turn.
    /// </summary>
    internal KvTransaction InTurn(ulong turn)
    {
        _request.Turn = turn;
        return this;
    }

    private ValueTask<KvTransactionResult> SendAsync(KvKeyspace keyspace, KvWriteOptions? options,
        CancellationToken cancellationToken)
    {
        var request = keyspace.Prefix.Add(_request);
        var key = FirstKey(request)
            ?? throw new KvInvalidArgumentException("The transaction must contain at least one key.");
        var isOnOneKey = SingleKey.IsAllOf(request, key);
        var bytes = request.ToByteArray();
        if (bytes.Length > SizeLimits.Ordinary.RequestBytesMax
            && keyspace.Limits.RequestRefusal("The transaction", bytes.Length) is { } refusal)
            throw new KvInvalidArgumentException(refusal);
        var commit = new SerializedTransaction(key, bytes)
        {
            IsOnOneKey = isOnOneKey, MayReturnValue = isOnOneKey && SingleKey.MayReturnValue(request),
            LeavesUnit = !isOnOneKey && !request.AcrossRanges && PrefixCrossing.LeavesUnit(request, key),
        };
        return SelfConflicts.Report(keyspace, request, keyspace.CommitAsync(commit, options, cancellationToken));
    }

    internal static ByteString? FirstKey(V1.TransactionRequest transaction) =>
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
