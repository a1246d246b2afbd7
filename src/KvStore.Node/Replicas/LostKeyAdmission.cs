using Google.Protobuf;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>
/// Runs on a group's leader that knows of corruption, and refuses a write whose apply would read a corrupt value. Apply
/// cannot refuse a command because of its own disk, so every replica would stop if none had an intact copy. A write
/// that replaces or deletes a value without reading it is always admitted.
/// </summary>
internal readonly struct LostKeyAdmission(GroupReplica replica, GroupStateMachine machine, OwnedRange owned)
{
    /// <summary>The deletion of a larger interval counts as changing every entry.</summary>
    private const int IntervalRecordsMax = 1000;

    private const string Remedy = ". The write needs that value to update an index. If no node has an intact copy, "
        + "run kvctl replica accept-loss, and then repeat the write";

    /// <summary>Returns why the commands must not be proposed, or null. It may wait for the disk.</summary>
    public static NodeError? Check(GroupReplica replica, GroupStateMachine machine, OwnedRange owned,
        in ValidatedCommands commands)
    {
        if (!replica.CorruptionReports.MayHaveLostKeys) return null;

        var reads = ValueRead.Of(commands, machine.Indexes.Of(owned.Descriptor.Keyspace));
        foreach (var range in ValueRead.RangesOf(commands, owned, machine.Owned))
            if (new LostKeyAdmission(replica, machine, range).Check(reads) is { } refusal) return refusal;
        return null;
    }

    /// <summary>Returns why the part of a transaction must not be proposed, or null.</summary>
    public static NodeError? Check(GroupReplica replica, PreparePart part)
    {
        if (!replica.CorruptionReports.MayHaveLostKeys || replica.Machine is not { } machine) return null;
        if (part.Kind is PartKind.Snapshot or PartKind.Reservation) return null;

        foreach (var share in part.Shares)
        {
            if (machine.Owned.Find(new(share.Route.RangeId)) is not { } owned) continue;

            var reads = ValueRead.Of(part, share, machine.Indexes.Of(owned.Descriptor.Keyspace));
            if (new LostKeyAdmission(replica, machine, owned).Check(reads) is not { } refusal) continue;

            // The coordinator would repeat an unavailable part until its deadline, and keep the other keys locked.
            var isLost = ReadFailures.NamesUnreadableKey(refusal);
            return isLost ? refusal with { Code = NodeErrorCode.FailedPrecondition } : refusal;
        }

        return null;
    }

    private NodeError? Check(List<ValueRead> reads)
    {
        foreach (var read in reads)
        {
            try
            {
                Probe(read);
            }
            catch (Exception failure) when (ReadFailures.Translate(replica, failure) is { } error)
            {
                var isForIndex = failure is RecordCorruptException && read is { Index: not null, Keys.Writes: true };
                var lacksRemedy = isForIndex && !ReadFailures.NamesLostKey(error);
                return lacksRemedy ? error with { Message = error.Message.TrimEnd('.') + Remedy } : error;
            }
        }

        return null;
    }

    private void Probe(ValueRead read)
    {
        if (read.Keys.End is null) ProbeKey(read.Keys.Key.Span, read);
        else ProbeInterval(read);

        if (read.Keys.Writes && !replica.CorruptionReports.Keys.IsEmpty) ProbeEntries(read);
    }

    private void ProbeKey(ReadOnlySpan<byte> key, ValueRead read)
    {
        if (!owned.Descriptor.Contains(key) || !read.Includes(key)) return;

        try
        {
            owned.Store.TryGet(key, read.At, out _);
        }
        catch (Exception failure) when (failure is CompactedException or FutureRevisionException)
        {
            // Apply reads no value at such a revision either, and only it knows whether the get is executed.
            return;
        }
    }

    private void ProbeInterval(ValueRead read)
    {
        var keys = read.Keys.Bounds.Within(owned.Descriptor.Keys);
        if (keys.IsEmpty) return;

        // A listed key is read too, because its lost record may be an old version, or of another range.
        foreach (var key in ListedKeysIn(keys)) ProbeKey(key, read);
        if (!replica.CorruptionReports.HasUnlistedKeys) return;

        foreach (var key in StoredKeysIn(keys)) ProbeKey(key.Span, read);
    }

    /// <summary>
    /// Reads the listed entries of this group that a write may change. An earlier write may replace the stored value
    /// before apply, but the entries of its new value have passed this check too.
    /// </summary>
    private void ProbeEntries(ValueRead write)
    {
        foreach (var index in machine.Indexes.Of(owned.Descriptor.Keyspace))
        {
            var keys = write.Keys.Bounds.Within(owned.Descriptor.Keys).Within(index.Records);
            var entryRanges = machine.Owned.All.Where(each => each.Descriptor.Keyspace == index.Id).ToList();
            if (keys.IsEmpty || entryRanges.Count == 0) continue;

            if (write.Keys.End is null)
                ReadEntries(entryRanges, ListedEntriesOf(index, write.Keys.Key.Memory, write.NewValue));
            else if ((write.Index ?? index).Id == index.Id && HasLostEntry(entryRanges))
                ReadEntries(entryRanges, ListedEntriesIn(index, keys));
        }
    }

    private static void ReadEntries(List<OwnedRange> ranges, IEnumerable<byte[]> entries)
    {
        foreach (var entry in entries)
            ranges.Find(range => range.Descriptor.Contains(entry))?.Store.TryGet(entry, at: null, out _);
    }

    private bool HasLostEntry(List<OwnedRange> ranges)
    {
        try
        {
            ReadEntries(ranges, replica.CorruptionReports.Keys);
            return false;
        }
        catch (RecordCorruptException)
        {
            return true;
        }
    }

    private IEnumerable<byte[]> ListedEntriesIn(IndexSchema index, KeyBounds deleted)
    {
        var records = StoredKeysIn(deleted).Take(IntervalRecordsMax + 1).ToList();
        if (records.Count > IntervalRecordsMax) return replica.CorruptionReports.Keys;

        List<byte[]> entries = [];
        foreach (var record in records) entries.AddRange(ListedEntriesOf(index, record, ByteString.Empty));
        return entries;
    }

    /// <summary>Returns the listed keys that may be entries of a record, before or after a write.</summary>
    private IEnumerable<byte[]> ListedEntriesOf(IndexSchema index, ReadOnlyMemory<byte> record, ByteString? newValue)
    {
        var listed = replica.CorruptionReports.Keys;
        if (!index.Covers(record.Span)) return [];

        // An update may produce any entry, but only the entries of a unique index do not end with their record's key.
        if (newValue is null && index.Definition.Unique) return listed;
        if (newValue is null) return listed.Where(key => key.AsSpan().EndsWith(index.EntryValueOf(record.Span)));

        var stored = owned.Store.TryGet(record.Span, at: null, out var found) ? found.Value : default;
        return EntriesOf(stored).Concat(EntriesOf(newValue.Memory)).Where(listed.Contains);

        List<byte[]> EntriesOf(ReadOnlyMemory<byte> value) =>
            !value.IsEmpty && IndexSchema.Parse(value.Span) is { } json ? index.EntriesOf(record.Span, json) : [];
    }

    private IEnumerable<ReadOnlyMemory<byte>> StoredKeysIn(KeyBounds keys)
    {
        using var snapshot = owned.Store.Snapshot();
        foreach (var found in snapshot.Scan(keys.Start, keys.End, content: ScanContent.KeysOnly))
            yield return found.Key;
    }

    private List<byte[]> ListedKeysIn(KeyBounds bounds)
    {
        var keys = replica.CorruptionReports.Keys;
        var found = keys.IndexOf(bounds.Start.ToArray());

        List<byte[]> listed = [];
        for (var at = found < 0 ? ~found : found; at < keys.Count && bounds.Contains(keys[at]); at++)
            listed.Add(keys[at]);
        return listed;
    }
}
