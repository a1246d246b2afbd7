namespace KvStore.Client.Recipes;

/// <summary>The behaviour of a configuration source when the cluster is unreachable at startup.</summary>
public enum KvConfigurationStart
{
    /// <summary>Building the configuration fails.</summary>
    Required,
    /// <summary>
    /// The configuration is built without the cluster's values, which are loaded once it is reachable.
    /// </summary>
    Optional,
}
