namespace KvStore.Orleans;

/// <summary>The options that all Orleans providers have.</summary>
public abstract class KvOrleansOptions
{
    private protected KvOrleansOptions()
    {
    }

    /// <summary>
    /// The prefix of the provider's keys, which must end with <c>/</c>. The default is <c>orleans/</c>. The service id
    /// follows it, so several Orleans services can use the same prefix.
    /// </summary>
    public string Prefix { get; set; } = "orleans/";

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? ClientName { get; set; }
}
