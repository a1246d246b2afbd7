using KvStore.Backup.Continuous;
using KvStore.Backup.Files;

namespace KvStore.Backup.Restores;

/// <summary>A keyspace that exists at the recovery point of a restore.</summary>
/// <param name="Definition">Its newest definition in the files that the restore reads.</param>
/// <param name="Ranges">Its ranges at the time of that definition.</param>
/// <param name="SavedSecond">If the keyspace was dropped before the log saved its last writes, the first second whose
/// writes may be missing. Otherwise null.</param>
internal sealed record RestoredKeyspace(StoredKeyspace Definition, IReadOnlyList<IStoredRange> Ranges,
    long? SavedSecond)
{
    /// <summary>
    /// Returns the keyspaces that exist at the given second, or at the end of the segments if the second is null.
    /// </summary>
    public static List<RestoredKeyspace> At(long? second, BackupManifest full, List<SegmentManifest> segments)
    {
        var first = full.Definitions ?? new KeyspaceSet(IsComplete: false, LastId: 0, [], []);
        var before = second ?? long.MaxValue;
        var newest = first.Live.ToDictionary(keyspace => (keyspace.Id, keyspace.Name),
            keyspace => (Definition: keyspace, Ranges: (IReadOnlyList<IStoredRange>)full.Ranges));
        foreach (var segment in segments)
        {
            // A keyspace that predates the full backup but is not part of it was dropped before the backup, and is
            // skipped.
            foreach (var keyspace in segment.Definitions?.Live ?? [])
                if (newest.ContainsKey((keyspace.Id, keyspace.Name))
                    || (keyspace.Id > first.LastId && keyspace.CreatedSecond < before))
                    newest[(keyspace.Id, keyspace.Name)] =
                        (IsPastRecoveryPoint(segment) ? KeepIndexes(keyspace) : keyspace, segment.Ranges);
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

        bool IsPastRecoveryPoint(SegmentManifest segment) => segment.Written.ToUnixTimeSeconds() >= before;

        // A segment that was written after the recovery point may lack an index that still existed at that point.
        StoredKeyspace KeepIndexes(StoredKeyspace later) =>
            newest.GetValueOrDefault((later.Id, later.Name)).Definition?.Indexes is not { } earlier ? later
                : later with { Indexes = [.. earlier.UnionBy(later.Indexes ?? [], each => (each.Prefix, each.Name))] };
    }
}
