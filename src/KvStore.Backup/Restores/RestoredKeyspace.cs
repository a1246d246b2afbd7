using KvStore.Backup.Continuous;
using KvStore.Backup.Files;

namespace KvStore.Backup.Restores;

/// <summary>A keyspace that exists at the recovery point of a restore.</summary>
/// <param name="Definition">Its newest definition in the files that the restore reads.</param>
/// <param name="Ranges">Its ranges at the time of that definition.</param>
/// <param name="SavedSecond">If the log lacks its last writes before a drop, the second from which it does.</param>
internal sealed record RestoredKeyspace(StoredKeyspace Definition, IReadOnlyList<IStoredRange> Ranges,
    long? SavedSecond)
{
    /// <summary>Returns the keyspaces that were created and not dropped before a second, or before the end.</summary>
    public static List<RestoredKeyspace> At(long? second, BackupManifest full, List<LogSegment> segments)
    {
        var first = full.Definitions ?? new KeyspaceSet(IsComplete: false, LastId: 0, [], []);
        var before = second ?? long.MaxValue;
        var newest = first.Live.ToDictionary(keyspace => (keyspace.Id, keyspace.Name),
            keyspace => (Definition: keyspace, Ranges: (IReadOnlyList<IStoredRange>)full.Ranges));
        foreach (var segment in segments)
        {
            // An older keyspace that the full backup lacks was dropped before it.
            foreach (var keyspace in segment.Definitions?.Live ?? [])
                if (newest.ContainsKey((keyspace.Id, keyspace.Name))
                    || (keyspace.Id > first.LastId && keyspace.CreatedSecond < before))
                    newest[(keyspace.Id, keyspace.Name)] = (keyspace, segment.Ranges);
        }
        var drops = segments.SelectMany(segment => segment.Definitions?.Dropped ?? []).ToLookup(drop => drop.Id);
        return
        [
            .. newest.Values.Where(each => drops[each.Definition.Id].All(drop => drop.Second >= before))
                .OrderBy(each => each.Definition.Id).DistinctBy(each => each.Definition.Name)
                .Select(each => new RestoredKeyspace(each.Definition,
                    [.. each.Ranges.Where(range => range.Keyspace == each.Definition.Name)],
                    drops[each.Definition.Id].FirstOrDefault(drop => drop.SavedSecond < before)?.SavedSecond)),
        ];
    }
}
