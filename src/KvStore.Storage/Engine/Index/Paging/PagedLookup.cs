namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>The result of looking for a key in the pages.</summary>
internal enum PagedLookup
{
    Absent,
    Found,
    /// <summary>The answer is on a page that is only on disk, and the lookup may not wait.</summary>
    Unread,
}
