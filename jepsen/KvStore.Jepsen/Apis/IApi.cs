using Google.Protobuf;
using KvStore.Jepsen.Apis.Bodies;

namespace KvStore.Jepsen.Apis;

/// <summary>
/// Adapts one API of a node, so that a test is written once for all APIs. An adapter also implements the other
/// interfaces of this folder that its API can express, and is listed in <see cref="NodeApis"/>. It reports an error as
/// an <c>RpcException</c>, or as the SDK's exception.
/// </summary>
internal interface IApi
{
    /// <summary>The name on the command line and in reports.</summary>
    string Name { get; }

    /// <summary>The keyspace of all keys.</summary>
    string Keyspace { get; }

    /// <summary>The room that a request needs beside a key or value, if the API limits the whole request.</summary>
    int FramingBytes => 0;

    /// <returns>The value, or null if the key does not exist.</returns>
    Task<ByteString?> GetAsync(ByteString key, CancellationToken cancellationToken = default);

    Task PutAsync(ByteString key, ByteString value, CancellationToken cancellationToken = default);

    /// <summary>Lists the routes to which a client can send a body of its own making.</summary>
    /// <param name="valueBytesMax">The node's setting, from which the size limits of bodies derive.</param>
    Task<IEnumerable<BodyRoute>> ListRoutesAsync(int valueBytesMax);
}
