namespace KvStore.Backup.Files;

/// <summary>A checksummed description of data files, which is written after those files.</summary>
internal interface IManifest
{
    /// <summary>The data key, wrapped with the user's key, or null if the files are not encrypted.</summary>
    string? Key { get; }

    /// <summary>The definitions of the keyspaces, if the manifest has any.</summary>
    KeyspaceSet? Definitions => null;

    /// <summary>The whole manifest, encrypted with the data key. It is null unless this one is redacted.</summary>
    byte[]? Ciphertext => null;

    /// <summary>
    /// Returns what a reader without the key may see, which suffices to list, verify and prune backups.
    /// </summary>
    /// <param name="ciphertext">This manifest, encrypted.</param>
    IManifest Redact(byte[] ciphertext) => this;

    /// <summary>Whether the fields are within their limits and consistent. Readers rely on this check.</summary>
    bool IsWellFormed();
}
