using Grpc.Net.Client;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Etcd.Data;

/// <summary>A single node with a connection to its etcd API.</summary>
public sealed class EtcdNode : IAsyncLifetime
{
    private GrpcChannel _channel = null!;

    public SingleNode Node { get; } = new();

    internal EtcdCaller Etcd => new(_channel.CreateCallInvoker());

    public static GrpcChannel Dial(string endpoint) =>
        GrpcChannel.ForAddress(endpoint, new GrpcChannelOptions { MaxReceiveMessageSize = null });

    /// <summary>
    /// Returns the options with longer Raft timeouts. A leader steps down when its disk stalls. With these timeouts, a
    /// call then waits for the next election instead of failing, which matters for clients that do not retry.
    /// </summary>
    public static KvStoreServerOptions WithLongTimeouts(KvStoreServerOptions options) => options with
    {
        HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 4000, ElectionTimeoutMaxMilliseconds = 4500,
    };

    public async Task InitializeAsync()
    {
        Node.Options = WithLongTimeouts(Node.Options) with { LeaseMebibytesMax = 1 };
        await Node.InitializeAsync();
        _channel = Dial(Node.Endpoint);
    }

    public async Task DisposeAsync()
    {
        _channel.Dispose();
        await Node.DisposeAsync();
    }
}
