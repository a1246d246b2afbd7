namespace KvStore.Backup.Storage;

/// <summary>The metadata of a stored file.</summary>
/// <param name="Name">The file's name without its folder.</param>
/// <param name="Bytes">The file's length.</param>
/// <param name="Written">The time of the last write, by the storage's clock.</param>
internal sealed record StoredFile(string Name, long Bytes, DateTimeOffset Written);
