namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Finds the <see cref="KvClient"/> behind an application's decorator. Every decorator forwards
/// <see cref="IKvOperations.Transaction"/>, because only the SDK can create a transaction that reaches a cluster.
/// </summary>
internal static class ClientConnection
{
    /// <exception cref="NotSupportedException">The client is a fake.</exception>
    public static KvClient Of(IKvClient client) => Find(client) ?? throw new NotSupportedException(
        $"This recipe needs the locks of a cluster, but {client.GetType().Name} does not forward "
        + $"{nameof(client.Transaction)}() to a {nameof(KvClient)}. Forward that method, or test with the package "
        + "KvStore.Testing instead of a fake.");

    /// <returns>The client that has the keyspace and the prefix of the given one, or null for a fake.</returns>
    public static KvClient? Find(IKvClient client)
    {
        if (client is KvClient own) return own;
        if (FindKeyspace(client) is not { } keyspace) return null;

        var isDefault = keyspace.Name == keyspace.Client.Options.DefaultKeyspace;
        return isDefault ? keyspace.Client : keyspace.Client.WithKeyspace(keyspace.Name);
    }

    private static KvKeyspace? FindKeyspace(IKvClient client)
    {
        try
        {
            // A mock returns null from a method that its test has not set up.
            return client.Transaction()?.Keyspace;
        }
        catch (Exception e) when (e is NotSupportedException or NotImplementedException)
        {
            return null;
        }
    }
}
