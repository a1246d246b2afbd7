using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>Failures of the channel to a node.</summary>
public sealed class ChannelFailureTests(SingleNode node) : CrossRangeTest(node)
{
    [Fact]
    public async Task A_client_with_its_own_channels_opens_no_socket_to_diagnose_a_failure()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        await using var client = new KvClient([Node.Endpoint], new KvClientOptions(),
            address => new InterceptedChannel(address, new BeforeStream(static () => { })));
        var failure = new Failure(ErrorCode.Unavailable, "reset") { OutcomeUnknown = true, Cause = new IOException() };
        Assert.Null(await client.Dispatcher.Topology.WrongPortAsync(failure, $"{listener.LocalEndpoint}"));
        Assert.False(listener.Pending());
    }

    [Fact]
    public async Task A_call_fails_if_the_client_is_disposed_just_before_its_stream_opens()
    {
        KvClient? client = null;
        var disposal = new BeforeStream(() => client!.Dispose());
        await using (client = Connect(disposal, KvTransport.Session))
            await Assert.ThrowsAsync<KvUnavailableException>(
                () => client.GetAsync("a").AsTask().WaitAsync(Patiently.Limit));
    }

    private sealed class BeforeStream(Action action) : Interceptor
    {
        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            action();
            return continuation(context);
        }
    }
}
