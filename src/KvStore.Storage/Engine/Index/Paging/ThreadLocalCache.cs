namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Keeps one reusable object per thread. A nested use, or one after an exception, gets a new one.</summary>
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
