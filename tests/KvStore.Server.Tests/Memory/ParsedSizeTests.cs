using System.Buffers;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;

namespace KvStore.Server.Tests.Memory;

public sealed class ParsedSizeTests
{
    private const string Method = "/kvstore.v1.Kv/Transaction";

    [Theory]
    [InlineData("1200")] // An empty condition.
    [InlineData("1A050A030A0161")] // A get.
    [InlineData("12020800")] // A condition whose key has the wrong wire type.
    [InlineData("1A022200")] // An empty transaction.
    [InlineData("7B7B7B7C7C7C")] // Nested groups with an unknown number.
    public void The_estimate_is_close_to_the_memory_of_the_parsed_request(string item)
    {
        var request = Convert.FromHexString(string.Concat(Enumerable.Repeat(item, 10_000)));
        TransactionRequest.Parser.ParseFrom(request);
        var before = GC.GetAllocatedBytesForCurrentThread();
        TransactionRequest.Parser.ParseFrom(request);
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.InRange(ParsedSize.Of(Method, new ReadOnlySequence<byte>(request)), allocated * 3 / 4, allocated * 3);
    }

    [Fact]
    public void A_value_is_not_mistaken_for_fields()
    {
        var value = ByteString.CopyFrom(Convert.FromHexString(string.Concat(Enumerable.Repeat("1200", 10_000))));
        var put = new TransactionOperation { Put = new() { Value = value } };
        var request = new TransactionRequest { Success = { put } };

        Assert.InRange(ParsedSize.Of(Method, new ReadOnlySequence<byte>(request.ToByteArray())), 1, 1000);
    }

    [Fact]
    public void Random_bytes_have_an_estimate()
    {
        var (random, request) = (new Random(1), new byte[64]);
        for (var i = 0; i < 10_000; i++)
        {
            random.NextBytes(request);
            Assert.InRange(ParsedSize.Of(Method, new ReadOnlySequence<byte>(request)), 1, 256 * request.Length);
        }
    }
}
