namespace KvStore.Client;

/// <summary>The interface of <see cref="KvKeyspace"/>.</summary>
public interface IKvKeyspace : IKvOperations
{
    /// <summary>The keyspace's name.</summary>
    string Name { get; }
}
