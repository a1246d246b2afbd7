using Microsoft.Extensions.Logging;

namespace KvStore.Backup;

/// <summary>Settings that apply to every operation of a <see cref="KvBackupStore"/>.</summary>
public sealed record KvBackupStoreOptions
{
    /// <summary>
    /// The key with which new backups are encrypted (AES-256-GCM) and existing ones are decrypted: 32 random bytes. The
    /// default, null, writes unencrypted backups. An encrypted backup cannot be restored without its key.
    /// </summary>
    public byte[]? EncryptionKey { get; init; }

    /// <summary>
    /// Permits a backup without <see cref="EncryptionKey"/> although a node encrypts its data, or the newest backup of
    /// the location is encrypted. By default, such a backup is refused.
    /// </summary>
    public bool AllowPlaintext { get; init; }

    /// <summary>
    /// Receives decisions, such as the backup that a restore chose, at the level Information. Problems that do not stop
    /// an operation, such as a skipped corrupt backup or a retried failure, are logged at the level Warning.
    /// </summary>
    public ILogger? Logger { get; init; }

    /// <summary>
    /// Looks up the settings of an S3 location, such as <c>AWS_REGION</c>, by name. The default reads the environment
    /// variables of the process.
    /// </summary>
    public Func<string, string?> S3Settings { get; init; } = Environment.GetEnvironmentVariable;

    /// <summary>Replaces the location's storage in a simulation.</summary>
    internal Storage.IBackupStorage? Storage { get; init; }
}
