namespace KvStore.Storage.Engine.Faster;

/// <summary>The part of the log that a checkpoint covers.</summary>
/// <param name="Begin">The address of the oldest record.</param>
/// <param name="Cut">The log's end when the checkpoint began. Recovery may mark later records as abandoned.</param>
/// <param name="End">The address at which the log continues after a recovery.</param>
internal readonly record struct FasterCheckpointExtent(long Begin, long Cut, long End);
