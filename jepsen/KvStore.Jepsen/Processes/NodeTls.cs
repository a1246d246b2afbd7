namespace KvStore.Jepsen.Processes;

/// <summary>A node's setting <c>Tls</c>.</summary>
internal enum NodeTls
{
    Off,
    Optional,
    Required,
}
