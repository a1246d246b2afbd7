namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Keeps one reusable object per thread. A caller gets a new object if the cached one is still in use, or was not
/// returned because of an exception.
/// </summary>
internal static class ThreadLocalCache<T> where T : class, new()
{
    [ThreadStatic] private static T? _idle;

    public static T Take()
    {
        var taken = _idle ?? new T();
        _idle = null;
        return taken;
    }

    public static void Return(T taken) => _idle = taken;
}
