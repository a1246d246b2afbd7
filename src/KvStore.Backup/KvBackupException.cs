namespace KvStore.Backup;

/// <summary>A backup or restore failed. The message names the file or setting at fault and the remedy.</summary>
/// <param name="error">The cause.</param>
/// <param name="message">A single line for the operator.</param>
/// <param name="innerException">The failure of the cluster or the storage that led to this one, if any.</param>
public sealed class KvBackupException(KvBackupError error, string message, Exception? innerException = null)
    : Exception(message, innerException)
{
    /// <summary>The cause of the failure.</summary>
    public KvBackupError Error { get; } = error;
}
