namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Whether a read may wait for the disk, or takes only what the operating system has cached.</summary>
internal enum DiskAccess { Wait, CachedOnly }
