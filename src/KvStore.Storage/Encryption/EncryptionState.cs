namespace KvStore.Storage.Encryption;

/// <summary>How far a data directory is encrypted.</summary>
/// <param name="KeyId">The id of the master key that the next start needs, or empty if it needs none.</param>
/// <param name="IsEnabled">Whether new files are encrypted.</param>
/// <param name="PlaintextBytes">The size of the files that are still plaintext, or 0 if encryption is off.</param>
/// <param name="OutdatedBytes">The size of the files that do not have the current key, including plaintext.</param>
/// <param name="NeedsRewrite">Whether any file may have an earlier key.</param>
public sealed record EncryptionState(string KeyId, bool IsEnabled, long PlaintextBytes, long OutdatedBytes,
    bool NeedsRewrite);
