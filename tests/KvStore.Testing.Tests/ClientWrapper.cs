using System.Reflection;
using KvStore.Client;

namespace KvStore.Testing.Tests;

/// <summary>A wrapper around a client, with which a test observes, refuses or answers calls.</summary>
public class ClientWrapper : DispatchProxy
{
    private IKvOperations? _inner;
    private Func<string, string?, object?>? _intercept;

    /// <param name="inner">The client.</param>
    /// <param name="intercept">Receives the method's name and its key, if it has one. Returns the result of the call,
    /// or null to forward the call.</param>
    public static IKvOperations Of(IKvOperations inner, Func<string, string?, object?> intercept)
    {
        var keys = Create<IKvOperations, ClientWrapper>();
        var wrapper = (ClientWrapper)keys;
        wrapper._inner = inner;
        wrapper._intercept = intercept;
        return keys;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
        _intercept!(targetMethod!.Name, args is [KvBytes key, ..] ? key.ToString() : null)
        ?? targetMethod.Invoke(_inner, args);
}
