namespace KvStore.Storage.Wal;

/// <summary>
/// The location of an entry: its segment id, its byte offset in the segment, and the size of its header and payload.
/// </summary>
internal readonly record struct EntryLocation(uint Segment, uint Offset, int Bytes);
