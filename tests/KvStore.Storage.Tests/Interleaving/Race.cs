namespace KvStore.Storage.Tests.Interleaving;

/// <summary>One writer and the reads that may run beside it, on a newly arranged structure.</summary>
/// <param name="Write">Runs once.</param>
/// <param name="Reads">Each runs many times, and asserts that its own result is possible.</param>
internal sealed record Race(Action Write, params Action[] Reads);
