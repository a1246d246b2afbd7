using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>Resolves the keyspaces that a user selected to ranges.</summary>
internal static class RangeSelection
{
    /// <summary>Returns the ranges of the given keyspaces, or all ranges for null.</summary>
    /// <exception cref="KvBackupException">A keyspace does not exist.</exception>
    public static List<KvRangePlace> Of(KvClusterMap map, IReadOnlyList<string>? keyspaces) =>
        keyspaces?.FirstOrDefault(name => map.Ranges.All(range => range.Keyspace != name)) is { } unknown
            ? throw new KvBackupException(KvBackupError.NotFound, $"there is no keyspace '{unknown}'")
            : [.. map.Ranges.Where(range => keyspaces is null || keyspaces.Contains(range.Keyspace))];

    /// <summary>
    /// Returns the map without the keyspaces that are being dropped, because some of their ranges may be gone.
    /// </summary>
    public static KvClusterMap WithoutDropping(KvClusterMap map) =>
        map.Keyspaces.Where(keyspace => keyspace.IsDropping).Select(keyspace => keyspace.Name).ToHashSet() is
            { Count: > 0 } dropping
            ? map with { Ranges = [.. map.Ranges.Where(range => !dropping.Contains(range.Keyspace))] } : map;
}
