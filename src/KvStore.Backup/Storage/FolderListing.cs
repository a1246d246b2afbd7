namespace KvStore.Backup.Storage;

/// <summary>The direct children of a folder, in ordinal order. The names are relative to the folder.</summary>
internal sealed record FolderListing(IReadOnlyList<string> Folders, IReadOnlyList<StoredFile> Files);
