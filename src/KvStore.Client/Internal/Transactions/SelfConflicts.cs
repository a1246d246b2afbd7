using Google.Protobuf;
using KvStore.Client.Transactions;
using KvStore.Shared.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>
/// Detects a transaction body that reads a key through its transaction and then writes it through a client, which makes
/// the attempt conflict. A write belongs to a body if it starts in the body's asynchronous flow, so the writes of other
/// callers are never counted. A write that may change nothing is counted only if its result shows a change.
/// </summary>
internal static class SelfConflicts
{
    private static readonly AsyncLocal<ClientTransactionAttempt?> Watched = new();

    /// <summary>Attributes the writes of the calling async method and its callees to an attempt, or to none.</summary>
    public static void Watch(ClientTransactionAttempt? attempt) => Watched.Value = attempt;

    public static void Report(KvKeyspace keyspace, KvBytes key) =>
        AttemptOn(keyspace)?.NoteWrites([KvRange.Single(key)]);

    public static void Report(KvKeyspace keyspace, WriteBuffer writes) =>
        AttemptOn(keyspace)?.NoteWrites(writes.Footprint);

    /// <summary>Reports a write when it has completed, if it has changed the key. The key has no prefix yet.</summary>
    public static ValueTask<T> ReportIf<T>(KvKeyspace keyspace, KvBytes key, ValueTask<T> write,
        Func<T, bool> hasChanged) => AttemptOn(keyspace) is not { } attempt ? write
        : ReportAsync(attempt, write, (Key: KvRange.Single(keyspace.Prefix.Add(key)), HasChanged: hasChanged),
            static (call, result) => call.HasChanged(result) ? [call.Key] : []);

    /// <summary>Reports the changes that a transaction has made when it has completed.</summary>
    public static ValueTask<KvTransactionResult> Report(KvKeyspace keyspace, V1.TransactionRequest transaction,
        ValueTask<KvTransactionResult> commit) => AttemptOn(keyspace) is not { } attempt ? commit
        : ReportAsync(attempt, commit, transaction,
            static (request, result) => WritesOf(request, result.Succeeded, result.Results));

    private static async ValueTask<T> ReportAsync<TCall, T>(ClientTransactionAttempt attempt, ValueTask<T> write,
        TCall call, Func<TCall, T, IEnumerable<KvRange>> findChanges)
    {
        var result = await write.ConfigureAwait(false);
        attempt.NoteWrites(findChanges(call, result));
        return result;
    }

    private static ClientTransactionAttempt? AttemptOn(KvKeyspace keyspace) =>
        Watched.Value is { } attempt && attempt.Keyspace.Name == keyspace.Name
        && ClusterOf(attempt.Keyspace) == ClusterOf(keyspace) ? attempt : null;

    private static string ClusterOf(KvKeyspace keyspace) => keyspace.Client.Dispatcher.Topology.Current.ClusterId;

    private static IEnumerable<KvRange> WritesOf(V1.TransactionRequest transaction, bool succeeded,
        IReadOnlyList<KvOperationResult> results) =>
        (succeeded ? transaction.Success : transaction.Failure).Zip(results).SelectMany(operation => operation switch
        {
            ({ Put: { Update.NumberedPut: { } numbered } put }, KvUpdateResult last) =>
                [Single(put.Key), KvRange.Single(NumberedKeys.KeyOf(numbered.Prefix.Span, last.Number))],
            (_, KvUpdateResult { Changed: false } or KvDeleteResult { Deleted: 0 }) => [],
            ({ Put: { } put }, _) => [Single(put.Key)],
            ({ Delete: { HasEnd: true } delete }, _) => [new KvRange(delete.Key.Memory, delete.End.Memory)],
            ({ Delete: { } delete }, _) => [Single(delete.Key)],
            ({ Transaction: { } nested }, KvNestedResult result) => WritesOf(nested, result.Succeeded, result.Results),
            _ => [],
        });

    private static KvRange Single(ByteString key) => KvRange.Single(key.Memory);
}
