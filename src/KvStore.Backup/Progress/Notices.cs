namespace KvStore.Backup.Progress;

/// <summary>Receives single-line messages for the operator. Both callbacks may be invoked from any thread.</summary>
/// <param name="Inform">Reports a decision, such as the backup that a restore chose.</param>
/// <param name="Warn">Reports a problem that does not stop the operation.</param>
internal sealed record Notices(Action<string> Inform, Action<string> Warn);
