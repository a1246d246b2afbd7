using System.Buffers;
using KvStore.Storage.Engine;

namespace KvStore.Node.Snapshots;

/// <summary>
/// Concatenates the small records of a snapshot, because a message per record costs more than the record's bytes. A
/// record contains its own length, revision and sub-revision, so the receiver can separate a pack again.
/// </summary>
internal static class RecordPacks
{
    private const int RecordBytesMax = 512;

    /// <summary>
    /// Returns packs of consecutive records of one range, each with the id of its first record. A larger record is
    /// returned alone, without being copied and before the next record is read.
    /// </summary>
    public static IEnumerable<(RecordId Id, byte[] Record)> Of(IEnumerable<(RecordId Id, byte[] Record)> records)
    {
        var (pack, first, count) = (new ArrayBufferWriter<byte>(), default(RecordId), 0);
        foreach (var (id, record) in records)
        {
            var isLarge = record.Length > RecordBytesMax;
            if (count > 0 && (isLarge || count == RangeStore.TouchedMax || id.Incarnation != first.Incarnation))
            {
                yield return (first, pack.WrittenSpan.ToArray());
                pack.ResetWrittenCount();
                count = 0;
            }
            if (isLarge) yield return (id, record);
            else
            {
                if (count++ == 0) first = id;
                pack.Write(record);
            }
        }
        if (count > 0) yield return (first, pack.WrittenSpan.ToArray());
    }
}
