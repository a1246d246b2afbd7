using System.Text.Json;
using KvStore.Client;

namespace KvStore.Backup.Files;

/// <summary>
/// The keyspaces of a full backup or of a log segment. The type is persisted, so fields may only be added.
/// </summary>
/// <param name="IsComplete">Whether these are all keyspaces of the cluster, and not a selection.</param>
/// <param name="LastId">The greatest id that the cluster had assigned. A greater id means a later keyspace.</param>
/// <param name="Live">The keyspaces whose ranges the manifest lists.</param>
/// <param name="Dropped">In a segment, the keyspaces that were dropped since the previous segment.</param>
internal sealed record KeyspaceSet(bool IsComplete, ulong LastId, List<StoredKeyspace> Live,
    List<StoredKeyspaceDrop> Dropped)
{
    /// <summary>Describes the keyspaces of some ranges. Returns null if the map has no definitions.</summary>
    public static KeyspaceSet? Of(KvClusterMap map, IEnumerable<KvRangePlace> ranges, bool isComplete)
    {
        if (map.Keyspaces.Count == 0) return null;
        var names = ranges.Select(range => range.Keyspace).ToHashSet();
        return new KeyspaceSet(isComplete,
            map.Keyspaces.Select(StoredKeyspace.IdOf).Concat(map.DroppedKeyspaces.Select(drop => drop.Id)).Max(),
            [.. map.Keyspaces.Where(keyspace => names.Contains(keyspace.Name)).Select(StoredKeyspace.Of)], []);
    }

    public static bool AreEqual(KeyspaceSet? one, KeyspaceSet? other) => one is null || other is null ? one == other
        : JsonSerializer.Serialize(one, BackupJson.Default.KeyspaceSet)
            == JsonSerializer.Serialize(other, BackupJson.Default.KeyspaceSet);

    public static bool HaveSameIndexes(KeyspaceSet? one, KeyspaceSet? other)
    {
        return AreEqual(IndexesOf(one), IndexesOf(other));

        static KeyspaceSet IndexesOf(KeyspaceSet? set) => new(IsComplete: false, LastId: 0,
        [
            .. (set?.Live ?? []).Where(each => each.Indexes is not null)
                .Select(each => new StoredKeyspace(each.Id, each.Name, each.Sharding) { Indexes = each.Indexes }),
        ], []);
    }

    /// <summary>
    /// Whether both sets list all keyspaces of the cluster. Any difference between them is then a keyspace that was
    /// created or dropped.
    /// </summary>
    public static bool AreComplete(KeyspaceSet? one, KeyspaceSet? other) =>
        one is { IsComplete: true } && other is { IsComplete: true };

    /// <summary>Removes the parts that name keys or fields of values.</summary>
    public KeyspaceSet Redact() =>
        this with { Live = Live.ConvertAll(keyspace => keyspace with { SpreadPrefixes = null, Indexes = null }) };

    public ulong IdOf(string name) => Live.Find(keyspace => keyspace.Name == name)?.Id ?? 0;

    public bool Has(StoredKeyspace keyspace) => Live.Exists(keyspace.IsSame);

    /// <summary>
    /// Whether the given ranges contain all writes, from the first one on, of every keyspace whose id is greater than
    /// <paramref name="lastId"/>.
    /// </summary>
    public bool StartsKeyspacesAfter(ulong lastId, IEnumerable<(ulong Keyspace, ulong After)> ranges) =>
        ranges.All(range => range.Keyspace <= lastId
            || Live.Exists(keyspace => keyspace.Id == range.Keyspace && keyspace.FirstRevision == range.After));

    public bool IsWellFormed() => Live.TrueForAll(keyspace => keyspace is not null && keyspace.IsWellFormed())
        && Dropped.TrueForAll(drop => drop is { SavedSecond: >= 0, Second: <= Continuous.SegmentManifest.SecondMax }
            && drop.SavedSecond <= drop.Second);

    /// <summary>Checks that this release knows every stored name of an enum member.</summary>
    /// <param name="source">Where the definitions are stored, for the message.</param>
    /// <exception cref="KvBackupException">A name is unknown.</exception>
    public void RequireKnownNames(string source) => Live.ForEach(keyspace => keyspace.RequireKnownNames(source));

    public bool IsEtcd(string name) => Live.Exists(keyspace => keyspace.Etcd && keyspace.Name == name);
}
