namespace KvStore.Storage.Engine.LogFiles;

/// <summary>The result of <see cref="LogCompressor.Step"/>.</summary>
/// <param name="Outcome">How the step has ended.</param>
/// <param name="ProcessedBytes">The amount of the log that the step has compressed or verified.</param>
/// <param name="SavedBytes">The disk space that the step has freed by replacing a plain file.</param>
public readonly record struct CompressionStep(CompressionOutcome Outcome, int ProcessedBytes = 0, long SavedBytes = 0);
