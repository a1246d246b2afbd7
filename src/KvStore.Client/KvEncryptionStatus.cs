using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>How far the files of a node are encrypted at rest.</summary>
public sealed class KvEncryptionStatus
{
    /// <summary>Whether the node encrypts new files.</summary>
    public bool IsEnabled { get; init; }

    /// <summary>The id of the master key that the node needs to start, or empty if it needs none.</summary>
    public string KeyId { get; init; } = "";

    /// <summary>The size of the files that are still plaintext. It is null if encryption is off.</summary>
    public long? PlaintextBytes { get; init; }

    /// <summary>The size of the files that <see cref="KvCluster.RewriteFilesAsync"/> would rewrite.</summary>
    public long OutdatedBytes { get; init; }

    /// <summary>Whether no rewrite has completed since the node's key was set, changed or removed.</summary>
    public bool NeedsRewrite { get; init; }

    internal static KvEncryptionStatus From(EncryptionStatus status) => new()
    {
        IsEnabled = status.Enabled, KeyId = status.KeyId, NeedsRewrite = status.NeedsRewrite,
        PlaintextBytes = status.Enabled ? (long)status.PlaintextBytes : null,
        OutdatedBytes = (long)status.OutdatedBytes,
    };
}
