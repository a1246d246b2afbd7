namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// One call to a <see cref="MemoryFileSystem"/>. Calls that change or sync something are numbered from 1 in
/// <see cref="Number"/>. A read has the same number as the most recent such call.
/// </summary>
public readonly record struct FileOperation(FileOperationKind Kind, string Path, long Offset, int Length, long Number);

public enum FileOperationKind { Read, Create, Write, Sync, Allocate, Truncate, Delete, DeleteDirectory, Rename,
    SyncDirectory }
