namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>The result of looking for a key in the pages.</summary>
internal enum PagedLookup
{
    Absent,
    Found,
    /// <summary>The lookup needs a page that is not cached, and is not allowed to wait for the disk.</summary>
    Unread,
}
