using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Apis;

/// <summary>The registry of all APIs.</summary>
internal static class NodeApis
{
    public const string DefaultKeyspace = "default", EtcdKeyspace = "etcd";

    /// <summary>Returns the adapters of one node. gRPC has one for each of the two keyspaces.</summary>
    /// <param name="channel">A connection to the node's client port.</param>
    /// <param name="sdk">A client of the whole cluster, which chooses its nodes itself.</param>
    public static IApi[] Of(NodePorts node, GrpcChannel channel, HttpClient http, KvClient sdk)
    {
        var port = new HttpPort(http, $"http://{node.Host}:{node.Client}");
        return
        [
            new GrpcAdapter(channel, DefaultKeyspace), new GrpcAdapter(channel, EtcdKeyspace), new SdkAdapter(sdk),
            new HttpAdapter(port), new EtcdAdapter(channel), new GatewayAdapter(port),
            new ConsoleAdapter(new HttpPort(http, $"http://{node.Host}:{node.Http}")),
        ];
    }
}
