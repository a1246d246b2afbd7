using Grpc.Net.Client;
using KvStore.Server.Tests.EndToEnd;

namespace KvStore.Server.Tests.Etcd.Data;

/// <summary>A single node with a connection to its etcd API.</summary>
public sealed class EtcdNode : IAsyncLifetime
{
    private GrpcChannel _channel = null!;

    public SingleNode Node { get; } = new();

    internal EtcdCaller Etcd => new(_channel.CreateCallInvoker());

    public static GrpcChannel Dial(string endpoint) =>
        GrpcChannel.ForAddress(endpoint, new GrpcChannelOptions { MaxReceiveMessageSize = null });

    public async Task InitializeAsync()
    {
        // A busy machine must not make the leader give up on its disk.
        Node.Options = Node.Options with
        {
            HeartbeatMilliseconds = 100, ElectionTimeoutMinMilliseconds = 4000, ElectionTimeoutMaxMilliseconds = 4500,
            LeaseMebibytesMax = 1,
        };
        await Node.InitializeAsync();
        _channel = Dial(Node.Endpoint);
    }

    public async Task DisposeAsync()
    {
        _channel.Dispose();
        await Node.DisposeAsync();
    }
}
