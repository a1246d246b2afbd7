using KvStore.StateMachine.Entries;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Rewrites the live records of two neighbouring ranges into a new one, within one entry. Every key keeps its revisions
/// and its version. The new range continues at the greater revision and has no history.
/// </summary>
internal sealed class RangeMerge(RangeTable ranges, SessionTransfer sessions, EntryContext entry)
{
    /// <summary>False if this entry has already created a range.</summary>
    public bool CanRunNow => ranges.IsUnused(NewStay);

    private Stay NewStay => new(entry.Index.Value);

    /// <summary>
    /// Raises the lower revision counter to the higher one. If both ranges then stay idle, their watchers and backups
    /// reach the revision at which the merged range starts, and lose nothing.
    /// </summary>
    public static void AlignRevisions(HostedRange[] pair)
    {
        var revision = pair.Max(range => range.Revision);
        foreach (var range in pair) range.RaiseTo(revision);
    }

    public static string? SizeRefusal(HostedRange[] pair) =>
        pair.Sum(range => range.Store.Bytes) is var bytes && bytes <= HandOffRules.MergeBytesMax ? null
            : $"{Name(pair)} have {bytes} bytes together; the limit for a merge is {HandOffRules.MergeBytesMax}";

    /// <summary>Why a merge would drop history that is still needed, or null.</summary>
    public string? Refusal(HandOff handOff, HostedRange[] pair)
    {
        var revision = pair.Max(range => range.Revision);
        var live = pair.SelectMany(range => range.Held.Holds).Where(hold => !hold.IsLost).Select(hold => hold.Name);
        var merged = HeldHistory.Merge(pair[0].Held, pair[1].Held, revision);
        if (live.FirstOrDefault(name => merged.Find(name)!.IsLost) is { } backup)
            return $"the continuous backup '{backup}' has not saved all history of {Name(pair)}; try again later";
        if (pair.Any(range => range.SnapshotHolds.FloorAt(entry.Now) is not null))
            return $"an export or a backup is reading {Name(pair)}; try again when it has finished";
        return handOff.DropsHistory || pair.All(range => range.Store.CompactRevision == revision) ? null
            : $"{Name(pair)} still have history, which a merge would compact; try again when they have been idle "
            + "for the history retention time, or use --now";
    }

    public void Run(HostedRange lower, HostedRange upper, RangeDescriptor descriptor)
    {
        var revision = lower.Revision > upper.Revision ? lower.Revision : upper.Revision;
        var merged = ranges.Stage(descriptor, NewStay);
        foreach (var same in LiveRecords(lower).Concat(LiveRecords(upper)).GroupBy(record => record.Id.Revision)
            .OrderBy(same => same.Key))
        {
            var sub = 0U;
            foreach (var (id, bytes) in same)
            {
                var record = StoredRecord.Parse(bytes, id);
                merged.Store.Restore(new RecordId(NewStay, same.Key, sub), record.CopyAs(sub, static time => time));
                if (record.Deadline != 0) merged.Expiries.Add(record.Key, record.Deadline);
                sub++;
            }
        }
        merged.StartAbove(revision);
        merged.Held = HeldHistory.Merge(lower.Held, upper.Held, revision);
        sessions.Merge(lower, upper, merged);
        ranges.OpenStaged(lower, upper);
    }

    private static List<(RecordId Id, byte[] Record)> LiveRecords(HostedRange range)
    {
        range.Store.Compact(range.Revision);
        using var snapshot = range.Store.Snapshot(null, SnapshotHistory.All);
        return [.. snapshot.Records(Revision.Zero)];
    }

    private static string Name(HostedRange[] pair) => $"ranges {pair[0].Descriptor.Id} and {pair[1].Descriptor.Id}";
}
