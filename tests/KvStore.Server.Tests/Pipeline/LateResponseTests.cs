using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Grpc;

namespace KvStore.Server.Tests.Pipeline;

public sealed class LateResponseTests
{
    /// <summary>The gRPC server logs any other exception as an error of the node.</summary>
    [Fact]
    public void A_response_that_its_deadline_has_closed_ends_with_that_status()
    {
        var closed = new Pipe().Writer;
        closed.Complete();
        var error = Assert.Throws<RpcException>(
            () => LargeBufferWriter.Serialize(new PutResponse { Revision = 1 }, new Response(closed)));
        Assert.Equal(StatusCode.DeadlineExceeded, error.StatusCode);
    }

    private sealed class Response(IBufferWriter<byte> writer) : SerializationContext
    {
        public override IBufferWriter<byte> GetBufferWriter() => writer;
    }
}
