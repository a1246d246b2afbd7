using Google.Protobuf;
using KvStore.Client.Internal.Updates;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Transactions;

/// <summary>
/// Detects a transaction body that reads a key through its transaction and then writes it through a client, which makes
/// the attempt conflict. A write belongs to a body if it starts in the body's asynchronous flow, so the writes of other
/// callers are never counted.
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

    public static void Report(KvKeyspace keyspace, V1.TransactionRequest transaction) =>
        AttemptOn(keyspace)?.NoteWrites(WritesOf(transaction));

    private static ClientTransactionAttempt? AttemptOn(KvKeyspace keyspace) =>
        Watched.Value is { } attempt && attempt.Keyspace.Name == keyspace.Name
        && ClusterOf(attempt.Keyspace) == ClusterOf(keyspace) ? attempt : null;

    private static string ClusterOf(KvKeyspace keyspace) => keyspace.Client.Dispatcher.Topology.Current.ClusterId;

    private static IEnumerable<KvRange> WritesOf(V1.TransactionRequest transaction) =>
        transaction.Success.Concat(transaction.Failure).SelectMany(operation => operation switch
        {
            { Put: { Update: not null } put } when PendingUpdates.CreatedBy(put) is { } created =>
                [Single(put.Key), created],
            { Put: { } put } => [Single(put.Key)],
            { Delete: { HasEnd: true } delete } => [new KvRange(delete.Key.Memory, delete.End.Memory)],
            { Delete: { } delete } => [Single(delete.Key)],
            { Transaction: { } nested } => WritesOf(nested),
            _ => [],
        });

    private static KvRange Single(ByteString key) => KvRange.Single(key.Memory);
}
