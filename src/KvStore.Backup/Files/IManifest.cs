namespace KvStore.Backup.Files;

/// <summary>A sealed file that is written after the files that it names.</summary>
internal interface IManifest
{
    /// <summary>The key of those files, wrapped by the user's; null: they are not encrypted.</summary>
    string? Key { get; }
}
