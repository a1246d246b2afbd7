using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Finds the <see cref="KvClient"/> behind an application's decorator. Every decorator forwards
/// <see cref="IKvOperations.Transaction"/>, because only the SDK can create a transaction that reaches a cluster.
/// </summary>
internal static class ClientConnection
{
    /// <summary>Returns the client that has the keys and the locks of the given one.</summary>
    /// <exception cref="NotSupportedException">The client is a fake, or has no such client.</exception>
    public static KvClient Of(IKvClient client)
    {
        if (client is KvClient own) return own;

        var keys = KeyspaceOf(client);
        var locks = (client.Locks as KvLocks)?.Client ?? keys.Client;
        var isSameView = locks.Dispatcher == keys.Client.Dispatcher && locks.Prefix == keys.Client.Prefix
            && locks.Options.DefaultKeyspace == keys.Name;
        return isSameView ? locks : throw new NotSupportedException(
            $"{client.GetType().Name} has its keys and its locks in different clients, prefixes or keyspaces, but this "
            + "recipe needs both in one. Forward Transaction() and Locks to the same client or view.");
    }

    /// <summary>Returns the client that has the locks of the given one, whose keys may be elsewhere.</summary>
    /// <inheritdoc cref="Of" path="/exception"/>
    public static KvClient OfLocks(IKvClient client) => (client.Locks as KvLocks)?.Client ?? Of(client);

    /// <summary>A mock returns null from a method that its test has not set up.</summary>
    private static KvKeyspace KeyspaceOf(IKvClient client) =>
        client.Transaction()?.Keyspace ?? throw new NotSupportedException(
            $"This recipe needs the locks of a cluster, but {client.GetType().Name} does not forward Transaction() to "
            + "a KvClient. Forward that method, or test with the package KvStore.Testing instead of a fake.");
}
