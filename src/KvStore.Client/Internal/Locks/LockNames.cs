using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Locks;

/// <summary>Maps the lock names of a client and its views to the names in the cluster. Thread-safe.</summary>
internal sealed class LockNames(KvLockScope? scope, ILogger log)
{
    private int _hasWarned;

    /// <summary>
    /// Returns a lock's name in the cluster. An empty name stays empty, so that it is rejected just as it would be
    /// without a prefix.
    /// </summary>
    public string FullName(string prefix, string name, string keyspace)
    {
        if (string.IsNullOrEmpty(name)) return name;
        if (keyspace == "default") return prefix + name;
        // The keyspace is appended rather than prepended, so that permissions on name prefixes still match the lock.
        if (scope == KvLockScope.Keyspace) return $"{prefix}{name}@{keyspace}";
        if (scope is null && Interlocked.Exchange(ref _hasWarned, 1) == 0) Log.LockShared(log, prefix + name, keyspace);
        return prefix + name;
    }

    /// <summary>Reverses <see cref="FullName"/>. Returns null if the lock is outside the prefix or the scope.</summary>
    public string? RelativeName(string prefix, string fullName, string keyspace)
    {
        var suffix = scope == KvLockScope.Keyspace && keyspace != "default" ? $"@{keyspace}" : "";
        return fullName.Length > prefix.Length + suffix.Length && fullName.StartsWith(prefix, StringComparison.Ordinal)
            && fullName.EndsWith(suffix, StringComparison.Ordinal) ? fullName[prefix.Length..^suffix.Length] : null;
    }
}
