namespace KvStore.Server.Configuration;

/// <summary>Specifies whether a node's connections use TLS.</summary>
public enum TlsMode
{
    /// <summary>All connections use plain text.</summary>
    Off,

    /// <summary>The same ports accept TLS and plain text, for migrating a running cluster.</summary>
    Optional,

    /// <summary>All connections must use TLS.</summary>
    Required,
}
