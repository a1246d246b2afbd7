using KvStore.Backup.Catalog;
using KvStore.Backup.Clusters;
using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Continuous;

/// <summary>The ranges and keyspaces that a log follows, and how far it has saved them.</summary>
/// <param name="Ranges">The position of each range.</param>
/// <param name="Keyspaces">The keyspaces, with the drops that no segment has recorded yet.</param>
internal sealed record LogLayout(List<LogRange> Ranges, KeyspaceSet? Keyspaces)
{
    public static LogLayout After(SegmentManifest stored) =>
        new(stored.Ranges, stored.Definitions is { } set ? set with { Dropped = [] } : null);

    /// <summary>
    /// Maps the saved positions to the ranges of a newer cluster map. A log of all keyspaces covers a new keyspace from
    /// its first write, because the keyspace inherits the log's retention hold.
    /// </summary>
    /// <param name="map">The cluster map.</param>
    /// <param name="selected">The keyspaces that the user has selected, or null for all.</param>
    /// <param name="last">The last stored segment.</param>
    /// <param name="warn">Receives a warning for each dropped keyspace whose last writes are lost.</param>
    /// <returns>Null if the ranges of the map cannot continue the log.</returns>
    /// <exception cref="KvUnavailableException">The map is older than the positions.</exception>
    public LogLayout? Follow(KvClusterMap map, IReadOnlyList<string>? selected, SegmentManifest last,
        Action<string> warn)
    {
        var (places, saved) = (RangeSelection.Of(map, selected), Ranges);
        var next = KeyspaceSet.Of(map, places, isComplete: selected is null);
        if (next is not null) next = next with { Live = next.Live.ConvertAll(each => KeepIndexes(each, map)) };
        if (KeyspaceSet.AreComplete(Keyspaces, next))
        {
            RequireCurrent(map, next!);
            // Exclude any keyspace that was already being dropped when the log began, because the log never covered it.
            var live = next!.Live.FindAll(keyspace =>
                keyspace.Id > Keyspaces!.LastId || Keyspaces.Live.Exists(known => known.Id == keyspace.Id));
            places.RemoveAll(place => !live.Exists(keyspace => keyspace.Name == place.Keyspace));
            saved =
            [
                .. Ranges.Where(range => live.Exists(keyspace => keyspace.Id == range.KeyspaceId)),
                .. live.Where(keyspace => keyspace.Id > Keyspaces!.LastId).Select(Unsaved),
            ];
            next = new KeyspaceSet(true, Math.Max(next.LastId, Keyspaces!.LastId), live,
                [.. Keyspaces.Dropped, .. FindDrops(map, live, last)]);
        }
        if (LogPositions.Continue(saved, places, next) is not { } positions) return null;
        foreach (var drop in next?.Dropped.Except(Keyspaces?.Dropped ?? []) ?? [])
            if (drop.SavedSecond < drop.Second)
                warn($"the keyspace '{drop.Name}' was dropped before its writes from "
                    + $"{RecoveryPoints.Format(drop.SavedSecond)} on were saved");
        return new LogLayout(positions, next);
    }

    /// <summary>
    /// A keyspace loses its indexes as soon as its drop begins, but remains restorable until the log records the drop.
    /// It therefore keeps the definitions that were last saved.
    /// </summary>
    private StoredKeyspace KeepIndexes(StoredKeyspace keyspace, KvClusterMap map) =>
        map.Keyspaces.Any(each => each.IsDropping && each.Name == keyspace.Name)
            ? keyspace with { Indexes = Keyspaces?.Live.Find(known => known.Id == keyspace.Id)?.Indexes } : keyspace;

    /// <summary>
    /// Fails if the cluster map is older than the log. That is the case if the log has a keyspace whose id is greater
    /// than every id that the map has assigned. Such a keyspace is missing from the map because it was created later,
    /// and must not be treated as dropped.
    /// </summary>
    private void RequireCurrent(KvClusterMap map, KeyspaceSet next)
    {
        if (map.Recoveries.Count == 0 && Keyspaces!.Live.Find(known => known.Id > next.LastId) is { } newer)
            throw new KvUnavailableException($"a node's cluster map does not have the keyspace '{newer.Name}' yet")
            {
                IsRangeReplaced = true,
            };
    }

    /// <summary>
    /// Returns the initial log position of a new keyspace. The keyspace counts as saved up to the same time as the
    /// least advanced other range, because it did not exist then and so had no earlier writes.
    /// </summary>
    private LogRange Unsaved(StoredKeyspace keyspace) =>
        new(0, keyspace.Name, keyspace.FirstRevision, keyspace.FirstRevision, Ranges.Min(range => range.Second))
        {
            Keys = new RangeBounds("", ""), KeyspaceId = keyspace.Id,
        };

    /// <summary>
    /// Returns the keyspaces that were dropped since the previous cluster map, including any that were both created and
    /// dropped in that time.
    /// </summary>
    private IEnumerable<StoredKeyspaceDrop> FindDrops(KvClusterMap map, List<StoredKeyspace> live, SegmentManifest last)
    {
        var gone = Keyspaces!.Live.Where(known => !live.Exists(keyspace => keyspace.Id == known.Id))
            .Select(known => (known.Id, known.Name))
            .Concat(map.DroppedKeyspaces.Where(drop => drop.Id > Keyspaces.LastId)
                .Select(drop => (drop.Id, drop.Name)));
        foreach (var (id, name) in gone)
        {
            var saved = Ranges.Where(range => range.KeyspaceId == id).Min(range => (long?)range.Second) ?? last.Until;
            // If the map has no record of the drop, use the time up to which the log is saved. The record can be
            // missing because the map keeps only recent drops, or because a recovery from quorum loss lost the creation
            // of the keyspace.
            var drop = map.DroppedKeyspaces.FirstOrDefault(each => each.Id == id);
            var second = drop?.Time.ToUnixTimeSeconds() ?? saved;
            yield return new StoredKeyspaceDrop(id, name, second,
                drop?.UnsavedHolds.Contains(last.Name) == false ? second : Math.Min(saved, second));
        }
    }
}
