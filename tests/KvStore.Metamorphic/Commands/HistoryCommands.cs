using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Transactions;
using KvStore.Metamorphic.Clients;

namespace KvStore.Metamorphic.Commands;

internal static class HistoryCommands
{
    public static async Task<string> MarkAsync(Step step)
    {
        var keyspace = step.Keyspace();
        // Write twice under each key prefix. This keeps consecutive marks at least two revisions apart, for any layout
        // of ranges.
        foreach (var key in Keys.Units.Concat(Keys.Units).Select(unit => unit + "mark"))
            step.Seen.Written(keyspace.Name, key, (await keyspace.PutAsync(key, (KvBytes)step.Value)).Revision);
        var snapshot = await keyspace.SnapshotAsync();
        var revisions = Keys.Units.ToDictionary(unit => unit, unit => snapshot.RevisionOf(unit));
        step.Client.Marks.Add(new Mark(step.Number, keyspace.Name, revisions, snapshot.ResumeToken));
        return step.Seen.Current(keyspace.Name, await snapshot.ScanAsync(KvRange.All).ToListAsync());
    }

    public static async Task<string> ReadAtMarkAsync(Step step)
    {
        if (step.Mark() is not { } mark) return Step.Skipped;
        var (keyspace, unit) = (step.Sdk.Keyspace(mark.Keyspace), step.Unit());
        var revision = step.RevisionAt(mark, unit);
        var entry = await keyspace.GetAsync(step.Key(unit), new KvReadOptions { Revision = revision });
        var all = await keyspace.QueryAsync(KvRange.Prefix(unit), new KvQueryOptions { Revision = revision });
        return $"{step.Seen.Past(mark.Keyspace, entry)} {step.Seen.Past(mark.Keyspace, all.Entries)}";
    }

    /// <summary>
    /// Reads a key at the revision before a recorded point in history. The result says only whether that revision is
    /// readable, because the key's value at that revision depends on the layout of ranges.
    /// </summary>
    public static async Task<string> ReadBeforeMarkAsync(Step step)
    {
        if (step.Mark() is not { } mark || mark == FirstMarkOf(step, mark.Keyspace)) return Step.Skipped;
        var unit = step.Unit();
        await step.Sdk.Keyspace(mark.Keyspace)
            .GetAsync(unit + "mark", new KvReadOptions { Revision = step.RevisionAt(mark, unit) - 1 });
        return "readable";
    }

    public static async Task<string> UnchangedSinceAsync(Step step)
    {
        if (step.Mark() is not { } mark) return Step.Skipped;
        var unit = step.Unit();
        var result = await step.Sdk.Keyspace(mark.Keyspace).Transaction()
            .When(KvCompare.UnchangedSince(KvRange.Prefix(unit), step.RevisionAt(mark, unit))).CommitAsync();
        return !result.Succeeded && step.Client.MayHaveDropped(mark, unit)
            ? throw new KvCompactedException("The condition is false for a compacted revision.")
            : $"{result.Succeeded}";
    }

    /// <summary>
    /// Compacts the history up to a recorded point. It compacts every key prefix, because a compaction affects a whole
    /// range, and the prefixes that share a range differ between the two runs.
    /// </summary>
    public static async Task<string> CompactAsync(Step step)
    {
        if (step.Mark() is not { } mark) return Step.Skipped;
        // A watch cannot resume from a compacted revision, so wait until each open watch has received a bookmark.
        if (step.Client.Watchers.Exists(watcher => watcher.Keyspace == mark.Keyspace))
            await step.Client.Time.PassAsync(2.5);
        foreach (var (unit, revision) in mark.Revisions)
        {
            try
            {
                if (mark.Keyspace == Keys.Etcd && step.Chance(50))
                    await new Etcd.V3.KV.KVClient(step.Client.Etcd).CompactAsync(new() { Revision = (long)revision });
                else await step.Sdk.Keyspace(mark.Keyspace).CompactAsync(revision, unit);
            }
            catch (Exception e) when (Step.IsCompacted(e))
            {
                // The range is already compacted, by the call for another of its key prefixes, by a merge or by a
                // restore.
                continue;
            }
        }
        step.Client.Compactions.Add(mark);
        await step.Client.Time.SettleAsync();
        return "compacted";
    }

    public static async Task<string> OldestRevisionAsync(Step step)
    {
        if (step.Mark() is not { } mark) return Step.Skipped;
        var unit = step.Unit();
        var revision = step.RevisionAt(mark, unit);
        var bounds = await step.Sdk.Keyspace(mark.Keyspace).GetRevisionBoundsAsync(unit);
        if (bounds.Newest < revision) throw new ViolationException($"the newest revision is below {revision}");
        return bounds.Oldest > revision || (bounds.Oldest == revision && step.Client.MayHaveDropped(mark, unit))
            ? throw new KvCompactedException("The oldest revision is not before the mark.")
            : bounds.Oldest == revision ? "at the mark" : "before the mark";
    }

    public static async Task<string> HoldSnapshotAsync(Step step)
    {
        var (history, id) = (step.Sdk.Cluster.History, (ulong)step.Number);
        var scope = new KvSnapshotScope([step.Keyspace().Name], KvRange.All);
        await history.HoldSnapshotAsync(scope, id, TimeSpan.FromHours(1));
        step.Client.Holds.Add(new HeldSnapshot(id, scope, await history.SnapshotAsync(scope)));
        return "held";
    }

    public static async Task<string> ReadHeldSnapshotAsync(Step step)
    {
        if (step.Recent(step.Client.Holds) is not { } index) return Step.Skipped;
        var (history, hold) = (step.Sdk.Cluster.History, step.Client.Holds[index]);
        var entries = await ReadAsync(step, hold);
        if (step.OneOf("keep", "keep", "release") == "release")
        {
            step.Client.Holds.RemoveAt(index);
            await history.HoldSnapshotAsync(hold.Scope, hold.Id, TimeSpan.Zero);
        }
        return entries;
    }

    public static async Task<string> ReadAsync(Step step, HeldSnapshot hold)
    {
        List<KvEntry> entries = [];
        foreach (var part in hold.Parts)
            entries.AddRange(await step.Sdk.Cluster.History.ScanAsync(part, KvRange.All).ToListAsync());
        return step.Seen.Past(hold.Scope.Keyspaces[0], entries);
    }

    /// <summary>For each key prefix, tries to read at the revision just before the compaction revision.</summary>
    public static async Task<string> ProbeCompactionAsync(Step step, Mark mark)
    {
        List<string> results = [];
        foreach (var (unit, revision) in mark.Revisions)
        {
            try
            {
                await step.Sdk.Keyspace(mark.Keyspace).GetAsync(unit, new KvReadOptions { Revision = revision - 1 });
                results.Add($"{unit} is readable before {mark}");
            }
            catch (Exception e) when (Step.Refusal(e) is { } refusal)
            {
                results.Add($"{unit} {refusal}");
            }
        }
        return Observations.List(results);
    }

    private static Mark FirstMarkOf(Step step, string keyspace) =>
        step.Client.Marks.First(mark => mark.Keyspace == keyspace);
}
