namespace KvStore.Storage.Engine;

/// <summary>The result of <see cref="IRecordStore.Reclaim"/>.</summary>
/// <param name="DroppedBytes">The space that the dropped records took in the log.</param>
/// <param name="HasEmptiedFile">Whether the next checkpoint can delete a file.</param>
public readonly record struct ReclaimStep(long DroppedBytes, bool HasEmptiedFile);
