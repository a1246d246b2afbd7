namespace KvStore.Backup.Storage;

/// <summary>What a storage tells of a file without reading it.</summary>
/// <param name="Name">Without its folder.</param>
/// <param name="Bytes">Its length.</param>
/// <param name="Written">By the storage's clock.</param>
internal sealed record StoredFile(string Name, long Bytes, DateTimeOffset Written);
