using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;

namespace KvStore.Client.Tests;

/// <summary>A channel whose calls pass through an interceptor.</summary>
internal sealed class InterceptedChannel(string address, Interceptor interceptor) : ChannelBase(address), IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(address);

    public override CallInvoker CreateCallInvoker() => _channel.Intercept(interceptor);

    public void Dispose() => _channel.Dispose();
}
