using KvStore.Raft;

namespace KvStore.Storage.Wal;

/// <summary>Encodes the records of a <see cref="WalBatch"/> in parts of a limited size.</summary>
/// <param name="flushPart">Writes the part that is in the encoder, and begins the next one.</param>
internal sealed class RecordEncoder(BatchEncoder encoder, WalBatchPlan plan, RecentChanges recent, int partBytes,
    Action flushPart)
{
    public void AddEntries(WalRecord record)
    {
        IReadOnlyList<Entry> entries = record.Entries;
        int bytesMax = record.IsAtomic ? int.MaxValue : partBytes;
        for (int done = 0; done < entries.Count;)
        {
            FlushIfFull(WalFormat.RecordHeaderBytes + WalFormat.EntriesPrefixBytes + EntryCodec.BytesOf(entries[done]));
            encoder.BeginEntries(record.Group, entries[done].Index);
            do
            {
                plan.AddEntry(record.Group, entries[done], encoder.Position, EntryCodec.BytesOf(entries[done]));
                encoder.AddEntry(record.Group, entries[done]);
                done++;
            }
            while (done < entries.Count && encoder.Position + EntryCodec.BytesOf(entries[done]) <= bytesMax);
            encoder.EndEntries();
            recent.Note(record.Group);
        }
    }

    public void AddMark(WalRecord record, ulong voteGeneration)
    {
        FlushIfFull(WalFormat.RecordHeaderBytes + WalFormat.MarkBytes);
        if (record.Kind == WalRecordKind.Removed) encoder.AddRemoved(record.Group, voteGeneration);
        else encoder.AddMark(record.Kind, record.Group, record.Index, record.Term);
        plan.AddMark(record);
        recent.Note(record.Group);
    }

    private void FlushIfFull(int bytes)
    {
        if (!encoder.IsEmpty && encoder.Position + bytes > partBytes) flushPart();
    }
}
