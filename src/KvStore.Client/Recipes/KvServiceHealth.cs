namespace KvStore.Client.Recipes;

/// <summary>
/// The health that a service instance reports about itself. A registered instance also has a live lease.
/// </summary>
public enum KvServiceHealth
{
    /// <summary>The stored value has an unknown format. The whole value is returned as the address.</summary>
    Unknown,
    /// <summary>The instance accepts requests.</summary>
    Serving,
    /// <summary>The instance is running but accepts no new requests, for example while it starts or drains.</summary>
    NotServing,
}
