using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Locks;

/// <summary>Maps the lock names of a client and its views to the names in the cluster. Thread-safe.</summary>
internal sealed class LockNames(KvLockScope? scope, ILogger log)
{
    private int _hasWarned;

    /// <summary>An empty name stays empty, so that it is rejected as it is without a prefix.</summary>
    public string FullName(string prefix, string name, string keyspace)
    {
        if (string.IsNullOrEmpty(name)) return name;
        if (keyspace == "default") return prefix + name;
        // A suffix keeps the name within the permissions, which are granted on prefixes.
        if (scope == KvLockScope.Keyspace) return $"{prefix}{name}@{keyspace}";
        if (scope is null && Interlocked.Exchange(ref _hasWarned, 1) == 0) Log.LockShared(log, prefix + name, keyspace);
        return prefix + name;
    }
}
