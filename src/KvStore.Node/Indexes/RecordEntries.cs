using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Indexes;

/// <summary>Derives the entries of a record that was read, and that may therefore be missing or invalid.</summary>
internal static class RecordEntries
{
    /// <summary>Returns the keys of the entries in ascending order. A missing or invalid record has none.</summary>
    public static List<byte[]> EntriesOf(this IndexSchema schema, KeyValue? record) =>
        record is not null && schema.Derive(record.Key.Span, record.Value.Span, out var entries) is null ? entries : [];

    public static bool Derives(this IndexSchema schema, KeyValue? record, byte[] entry) =>
        schema.EntriesOf(record).BinarySearch(entry, ByteOrder.Instance) >= 0;
}
