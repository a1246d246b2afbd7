using System.Reflection;
using KvStore.Client.Locks;

namespace KvStore.Fixtures;

/// <summary>An application's own implementation of an SDK interface, which forwards every call.</summary>
public class Decorator : DispatchProxy
{
    private object? _inner;

    public static T Of<T>(T inner) where T : class
    {
        var proxy = Create<T, Decorator>();
        ((Decorator)(object)proxy)._inner = inner;
        return proxy;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        targetMethod!.Invoke(_inner, args) switch
        {
            IKvLocks locks => Of(locks),
            var result => result,
        };
}
