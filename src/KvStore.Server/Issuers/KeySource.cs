namespace KvStore.Server.Issuers;

/// <summary>Where the signing keys of an issuer come from. The numeric values are persisted.</summary>
internal enum KeySource : uint
{
    /// <summary>OpenID Connect discovery at the issuer's URL.</summary>
    Discovery = 0,
    /// <summary>An administrator has supplied the keys.</summary>
    Fixed = 1,
    /// <summary>The Kubernetes API server of the node's pod.</summary>
    Kubernetes = 2,
}
