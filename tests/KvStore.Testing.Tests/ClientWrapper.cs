using System.Reflection;
using KvStore.Client;

namespace KvStore.Testing.Tests;

/// <summary>
/// Simulates an application's own wrapper around a client. The wrapper has its own serializer, and throws if indexes or
/// snapshots are used.
/// </summary>
public class ClientWrapper : DispatchProxy
{
    private IKvOperations? _inner;
    private IKvSerializer? _serializer;

    public static IKvOperations Of(IKvOperations inner, IKvSerializer serializer)
    {
        var keys = Create<IKvOperations, ClientWrapper>();
        var wrapper = (ClientWrapper)keys;
        (wrapper._inner, wrapper._serializer) = (inner, serializer);
        return keys;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) => targetMethod!.Name switch
    {
        "get_Indexes" or "SnapshotAsync" => throw new NotSupportedException(),
        "get_Serializer" => _serializer,
        _ => targetMethod.Invoke(_inner, args),
    };
}
