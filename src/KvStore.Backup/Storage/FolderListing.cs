namespace KvStore.Backup.Storage;

/// <summary>What is directly in a folder, in the ordinal order of the names, which are without that folder.</summary>
internal sealed record FolderListing(IReadOnlyList<string> Folders, IReadOnlyList<StoredFile> Files);
