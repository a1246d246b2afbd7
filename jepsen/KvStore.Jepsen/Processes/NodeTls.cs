namespace KvStore.Jepsen.Processes;

/// <summary>The values of a node's <c>Tls</c> setting.</summary>
internal enum NodeTls
{
    Off,
    Optional,
    Required,
}
