using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>The gRPC server logs every exception without a status as an error of the node.</summary>
public sealed class LateResponseTests
{
    [Fact]
    public void A_response_that_its_deadline_has_closed_ends_with_that_status()
    {
        var closed = new Pipe().Writer;
        closed.Complete();
        var error = Assert.Throws<RpcException>(
            () => LargeBufferWriter.Serialize(new PutResponse { Revision = 1 }, new Response(closed)));
        Assert.Equal(StatusCode.DeadlineExceeded, error.StatusCode);
    }

    [Theory]
    [InlineData(true, StatusCode.Cancelled)]
    [InlineData(false, StatusCode.Internal)]
    public void A_handler_that_touches_a_closed_response_is_cancelled(bool isClosed, StatusCode expected)
    {
        var context = new RequestContext(new FakeRequest { Closed = isClosed }, FakeRequest.Route);
        Assert.Equal(expected, GrpcTransport.ErrorOf(new InvalidOperationException(), context)?.StatusCode);
    }

    private sealed class Response(IBufferWriter<byte> writer) : SerializationContext
    {
        public override IBufferWriter<byte> GetBufferWriter() => writer;
    }
}
