using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Entries;

namespace KvStore.Node.Apply;

/// <summary>
/// Identifies entries that are applied quickly and without a disk read: small entries that contain only
/// puts and deletes. A command that compares or returns a value may have to read it from disk.
/// </summary>
internal static class FastEntryClassifier
{
    /// <summary>
    /// The limit on the total <see cref="Entry.Size"/> of such entries. It equals about a hundred puts of 100 bytes,
    /// or 0.2 ms.
    /// </summary>
    public const int BytesMax = 16 << 10;

    /// <summary>Whether the entry contains only puts, loads and deletes, regardless of its size.</summary>
    public static bool Is(Entry entry)
    {
        if (entry.Kind != EntryKind.Normal) return false;
        var payload = EntryPayloadView.Read(entry.Payload.Span);
        if (payload.GroupCommandsCount > 0) return false;
        foreach (var bytes in payload.RangeCommands)
        {
            foreach (var command in RangeCommandsView.CommandBytesOf(bytes))
                if (CommandView.KindOf(command) is not (CommandKind.Put or CommandKind.Delete or CommandKind.Load))
                    return false;
        }
        return true;
    }

    /// <summary>Whether such an entry has to read stored values after all, to find their index entries.</summary>
    public static bool WritesIndexedRecords(Entry entry, GroupStateMachine machine)
    {
        foreach (var bytes in EntryPayloadView.Read(entry.Payload.Span).RangeCommands)
        {
            if (machine.Owned.Find(RangeCommandsView.RangeOf(bytes))?.Descriptor.Keyspace is not { } keyspace) continue;
            foreach (var command in RangeCommandsView.CommandBytesOf(bytes))
                if (CommandView.KeyOf(command) is var key && (key.IsEmpty || machine.Indexes.Covers(keyspace, key)))
                    return true;
        }
        return false;
    }
}
