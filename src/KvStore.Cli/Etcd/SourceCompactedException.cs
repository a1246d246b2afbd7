namespace KvStore.Cli.Etcd;

/// <summary>etcd has compacted a revision that was requested.</summary>
internal sealed class SourceCompactedException() : Exception("etcd has compacted the revision");
