namespace KvStore.ServiceDiscovery;

/// <summary>Options for resolving and registering services.</summary>
public sealed class KvServiceDiscoveryOptions
{
    /// <summary>The prefix of the registry, which must end with <c>/</c>. The default is <c>services/</c>.</summary>
    public string Prefix { get; set; } = "services/";

    /// <summary>The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed client.</summary>
    public string? ClientName { get; set; }

    /// <summary>
    /// Decides whether a name is looked up in the registry. A name with a port is passed as <c>HOST:PORT</c>. By
    /// default, <c>localhost</c> and names that contain a dot or a port are not looked up, so that requests to ordinary
    /// hosts do not depend on the cluster.
    /// </summary>
    public Func<string, bool> ShouldResolve { get; set; } =
        name => name != "localhost" && name.AsSpan().IndexOfAny('.', ':') < 0;

    /// <summary>
    /// How long a request waits for the first list of a service. After that time, the last known list or the next
    /// provider is used until the cluster responds. The default is 2 s.
    /// </summary>
    public TimeSpan LookupTimeout { get; set; } = TimeSpan.FromSeconds(2);
}
