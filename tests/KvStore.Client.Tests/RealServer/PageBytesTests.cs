using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.RealServer;

public sealed class PageBytesTests(SingleNode node) : SharedNode(node)
{
    [Fact]
    public async Task A_node_makes_pages_of_the_requested_size_within_its_limits()
    {
        const int ValueBytes = 256 << 10;
        await Task.WhenAll(Enumerable.Range(0, 28).Select(
            async key => await Client.PutAsync($"{key}", new byte[ValueBytes])));
        using var channel = GrpcChannel.ForAddress(Endpoint, new GrpcChannelOptions { MaxReceiveMessageSize = null });

        foreach (var (requested, expected) in new[] { (0U, 1 << 20), (2U << 20, 2 << 20), (uint.MaxValue, 6 << 20) })
        {
            var page = await new Kv.KvClient(channel).ScanAsync(new ScanRequest
            {
                Start = ByteString.CopyFromUtf8(Prefix), End = ByteString.CopyFromUtf8(Prefix + "~"),
                PageBytes = requested,
            });
            Assert.InRange(page.Kvs.Count * ValueBytes, expected - ValueBytes, expected);
        }
    }
}
