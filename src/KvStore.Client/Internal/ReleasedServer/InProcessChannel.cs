using Grpc.Core;
using KvStore.Client.Internal.ReleasedServer;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// A channel to the handlers of an embedded node of release 0.5.0, whose HTTP API uses this assembly. That release
/// binds to the name and namespace of this class.
/// </summary>
internal sealed class InProcessChannel(CallInvoker invoker) : ChannelBase(Address)
{
    private const string Address = "localhost:0";

    /// <summary>
    /// Creates a client that sends all calls to the invoker. The invoker must remove the nodes from each cluster map.
    /// The client then treats its only endpoint like a load balancer, and lets the node forward every call.
    /// </summary>
    public static KvClient CreateClient(CallInvoker invoker, KvClientOptions options)
    {
        options.Transport = KvTransport.Unary;
        var client = new KvClient([Address], options, _ => new InProcessChannel(new TranslatingInvoker(invoker)));
        client.Dispatcher.Connections.To(Address).Reachability.MarkAnswered();
        return client;
    }

    public override CallInvoker CreateCallInvoker() => invoker;
}
