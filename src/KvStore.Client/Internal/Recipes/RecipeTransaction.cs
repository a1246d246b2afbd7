using KvStore.Client.Internal.Keys;
using KvStore.Client.Internal.Transactions;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Recipes;

/// <summary>Lets a recipe write in a transaction that the application has started through any client or view.</summary>
internal static class RecipeTransaction
{
    /// <summary>
    /// Returns the transaction with keys that are relative to the prefix of the recipe's client. An application's own
    /// implementation of a transaction is returned unchanged.
    /// </summary>
    /// <param name="client">The recipe's client.</param>
    /// <param name="transaction">The application's transaction.</param>
    /// <param name="what">The start of an error message.</param>
    /// <param name="cancellationToken">Cancels the comparison of the clusters.</param>
    /// <exception cref="KvInvalidArgumentException">The transaction cannot write the recipe's keys.</exception>
    public static async ValueTask<IKvTransactionContext> JoinAsync(IKvClient client, IKvTransactionContext transaction,
        string what, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        var stored = transaction is PrefixedTransactionContext prefixed ? prefixed.Stored : transaction;
        // Find the client's keyspace by creating a transaction, which also works if the application has wrapped the
        // client in its own implementation.
        if (stored is not ClientTransactionAttempt { Keyspace: var given }
            || client.Transaction().Keyspace is not { } own)
            return transaction;
        if (given.Client.Dispatcher != own.Client.Dispatcher
            && await ClusterOfAsync(given.Client, cancellationToken).ConfigureAwait(false)
                != await ClusterOfAsync(own.Client, cancellationToken).ConfigureAwait(false))
            throw new KvInvalidArgumentException(
                $"{what}: the transaction belongs to another cluster. Use the same client for both.");
        if (given.Name != own.Name)
            throw new KvInvalidArgumentException(
                $"{what}: the recipe is in keyspace '{own.Name}', but the transaction can write only to keyspace "
                + $"'{given.Name}'. Create the recipe and its workers with client.WithKeyspace(\"{given.Name}\").");
        return own.Prefix.IsEmpty ? stored : new PrefixedTransactionContext(stored, own.Prefix);
    }

    private static async ValueTask<string> ClusterOfAsync(KvClient client, CancellationToken cancellationToken) =>
        client.Dispatcher.Topology.Current.ClusterId is { Length: > 0 } known ? known
            : (await client.Cluster.MapAsync(cancellationToken).ConfigureAwait(false)).ClusterId;
}
