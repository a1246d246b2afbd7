namespace KvStore.Storage.Engine.Index.Stored;

/// <summary>The first byte of an entry in an index block (docs/internals/formats/engine.md).</summary>
[Flags]
internal enum IndexEntryFlags : byte
{
    None = 0,
    Tombstone = 1,
    Deadline = 2,
    Abandoned = 4,
    NewIncarnation = 8,
    Created = 16,
}
