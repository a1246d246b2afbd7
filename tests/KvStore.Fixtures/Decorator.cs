using System.Reflection;
using KvStore.Client;
using KvStore.Client.Locks;

namespace KvStore.Fixtures;

/// <summary>An application's own implementation of an SDK interface, which forwards every call.</summary>
public class Decorator : DispatchProxy
{
    private object? _inner;
    private IKvLocks? _locks;

    public static T Of<T>(T inner) where T : class
    {
        var proxy = Create<T, Decorator>();
        ((Decorator)(object)proxy)._inner = inner;
        return proxy;
    }

    /// <summary>Returns a client that forwards every call, except for those to its locks.</summary>
    public static IKvClient WithLocks(IKvClient inner, IKvLocks locks)
    {
        var proxy = Of(inner);
        ((Decorator)proxy)._locks = locks;
        return proxy;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        targetMethod!.Invoke(_inner, args) switch
        {
            IKvLocks locks => _locks ?? Of(locks),
            var result => result,
        };
}
