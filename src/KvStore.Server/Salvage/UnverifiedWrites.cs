using Google.Protobuf;
using KvStore.StateMachine;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Server.Salvage;

/// <summary>
/// Writes the data that does not belong in the backup, because its outcome or its keyspace is unknown, to files for
/// <c>kvctl import</c>. The operator decides whether to use them.
/// </summary>
internal sealed class UnverifiedWrites(SalvageOutput output, SalvagedLayout layout, SalvageReport report)
{
    public const string LaterFileName = "later-writes.jsonl";

    /// <summary>Must follow the backup, because it adds unverified records to the groups' stores.</summary>
    public void Write()
    {
        using var later = output.CreateLines(LaterFileName);
        foreach (var group in layout.Groups.Where(group => group.Loss is not null))
        {
            group.Store.AddUnverified();
            // A range incarnation is the index of the entry that created it.
            foreach (var incarnation in group.Store.Incarnations().Where(each => each.Value > group.Applied.Value))
                WriteUnassigned(group, incarnation);
            WriteLater(group, later);
        }

        if (later.Lines == 0) return;
        later.Finish();
        report.Notes.Add($"Keys that clients wrote after a loss: {later.Lines}. Each value is the last one found, but "
            + "it may have been refused or changed again. To accept these values, run this last:\n"
            + $"  {output.ImportCommand(LaterFileName)}");
    }

    private void WriteUnassigned(SalvagedGroup group, RangeIncarnation incarnation)
    {
        var name = $"unassigned-{group.Id}-{incarnation.Value}.jsonl";
        using var file = output.CreateLines(name);
        var range = RangeDescription.New(incarnation) with { Revision = new Revision(ulong.MaxValue) };

        byte[]? lowest = null, highest = null;
        foreach (var (key, id, isTombstone) in group.Store.NewestRecords(range))
        {
            if (isTombstone || !group.Store.TryRead(id, out var record)) continue;

            var json = file.BeginLine();
            JsonLinesFile.WriteBytes(json, "key", key);
            JsonLinesFile.WriteBytes(json, "value", record.Value);
            file.EndLine();
            if (lowest is null || key.AsSpan().SequenceCompareTo(lowest) < 0) lowest = key;
            if (highest is null || key.AsSpan().SequenceCompareTo(highest) > 0) highest = key;
        }

        if (file.Lines == 0) return;
        file.Finish();
        report.Notes.Add($"Group {group.Id} has {file.Lines} keys from {KeyText.Of(lowest)} to {KeyText.Of(highest)} "
            + "whose keyspace is unknown. They may be stale, or left over from a moved range, a dropped keyspace or an "
            + "index. If they belong to a missing range, import them without their leases and TTLs:\n"
            + $"  {output.ImportCommand(name)} --keyspace NAME");
    }

    /// <summary>Reads the writes twice, so that only their keys are in memory.</summary>
    private void WriteLater(SalvagedGroup group, JsonLinesFile file)
    {
        var writes = LaterWrites.Of(group, layout).Where(write => !HasNewerOwner(write)).Index();
        Dictionary<(KeyspaceId, ByteString), int> lastPlain = [];
        List<(int Position, KeyspaceId Keyspace, KeyBounds Keys)> deletedIntervals = [];
        Dictionary<(KeyspaceId Keyspace, AccessedKeys Keys), LaterWrites.Kind> lastKinds = [];
        foreach (var (position, (keyspace, keys, kind, _)) in writes)
        {
            lastKinds[(keyspace, new AccessedKeys(keys.Key, keys.End))] = kind;
            if (kind == LaterWrites.Kind.Conditional) continue;

            if (keys.End is null) lastPlain[(keyspace, keys.Key)] = position;
            else deletedIntervals.Add((position, keyspace, keys.Bounds));
        }

        foreach (var ((keyspace, keys), kind) in lastKinds)
        {
            if (kind == LaterWrites.Kind.Delete) report.AddChanged("deleted", keyspace, keys, "a later deletion");
            if (kind == LaterWrites.Kind.Conditional)
                report.AddChanged("changed", keyspace, keys, "a later write whose result is unknown");
        }

        foreach (var (position, (keyspace, keys, _, value)) in writes)
        {
            var isLastPut = value is not null && lastPlain.GetValueOrDefault((keyspace, keys.Key), -1) == position
                && !deletedIntervals.Exists(deleted => deleted.Position > position && deleted.Keyspace == keyspace
                    && deleted.Keys.Contains(keys.Key.Span));
            if (!isLastPut) continue;

            var json = file.BeginLine();
            json.WriteString("keyspace", layout.NameOf(keyspace));
            JsonLinesFile.WriteBytes(json, "key", keys.Key.Span);
            JsonLinesFile.WriteBytes(json, "value", value!.Span);
            file.EndLine();
        }
    }

    /// <summary>Whether the key has since moved to a group that has lost nothing.</summary>
    private bool HasNewerOwner(LaterWrites.Write write) => write.Keys.End is null && layout.Ranges.Find(range =>
        range.Descriptor.Keyspace == write.Keyspace && range.Descriptor.Contains(write.Keys.Key.Span))
        is { Group.Loss: null } owner && !owner.Group.ClosedRanges.Contains(owner.Descriptor.Id);
}
