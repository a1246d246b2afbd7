using KvStore.Client.Internal.Snapshots;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Keys;

/// <summary>
/// Lets recipes, collections and indexes use a transaction or a snapshot that the application has started through any
/// client or view.
/// </summary>
internal static class JoinedReaders
{
    /// <summary>
    /// Returns the reader with keys that are relative to the prefix of the given client. An application's own
    /// implementation of a reader is returned unchanged.
    /// </summary>
    /// <typeparam name="T"><see cref="IKvReader"/>, <see cref="IKvSnapshot"/> or <see cref="IKvTransactionContext"/>.
    /// </typeparam>
    /// <param name="keys">The client whose prefix applies.</param>
    /// <param name="reader">The application's transaction or snapshot.</param>
    /// <param name="what">The start of an error message.</param>
    /// <param name="cancellationToken">Cancels the comparison of the clusters.</param>
    /// <exception cref="KvInvalidArgumentException">The reader cannot reach the client's keys.</exception>
    public static async ValueTask<T> JoinAsync<T>(IKvOperations keys, T reader, string what,
        CancellationToken cancellationToken) where T : class, IKvReader
    {
        var stored = WithoutPrefix(reader);
        var given = (stored as ClientTransactionAttempt)?.Keyspace ?? (stored as KeyspaceSnapshot)?.Keyspace;
        // Find the client's keyspace by creating a transaction, which also works if the application has wrapped the
        // client in its own implementation.
        if (given is null || keys.Transaction().Keyspace is not { } own) return reader;
        var kind = stored is IKvSnapshot ? "snapshot" : "transaction";
        if (given.Client.Dispatcher != own.Client.Dispatcher
            && await ClusterOfAsync(given.Client, cancellationToken).ConfigureAwait(false)
                != await ClusterOfAsync(own.Client, cancellationToken).ConfigureAwait(false))
            throw new KvInvalidArgumentException(
                $"{what}: the {kind} belongs to another cluster. Use the same client for both.");
        if (given.Name != own.Name)
            throw new KvInvalidArgumentException(
                $"{what}: the keys are in keyspace '{own.Name}', but the {kind} covers only keyspace '{given.Name}'. "
                + $"Use client.WithKeyspace(\"{given.Name}\") for both.");
        return (T)(own.Prefix.IsEmpty ? stored
            : stored is IKvSnapshot snapshot ? new PrefixedSnapshot(snapshot, own.Prefix)
            : new PrefixedTransactionContext((IKvTransactionContext)stored, own.Prefix));
    }

    public static IKvReader WithoutPrefix(IKvReader reader) => (reader as PrefixedReader)?.Stored ?? reader;

    private static async ValueTask<string> ClusterOfAsync(KvClient client, CancellationToken cancellationToken) =>
        client.Dispatcher.Topology.Current.ClusterId is { Length: > 0 } known ? known
            : (await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
}
