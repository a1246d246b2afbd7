using System.IO.Pipelines;
using Grpc.Core;
using KvStore.Server.Grpc;
using KvStore.Server.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>A client resets its request, and the web server has not marked the call as cancelled yet.</summary>
public sealed class ResetRequestTests
{
    [Fact]
    public async Task A_reset_request_is_a_cancelled_call_and_not_an_internal_error()
    {
        var http = new DefaultHttpContext();
        http.Features.Set<IRequestBodyPipeFeature>(new ResetBody());
        var body = new GrpcRequestBody(HttpExchange.Of(http), authenticator: null!, messageBytesMax: 1);

        var read = await Assert.ThrowsAsync<RpcException>(() => body.ReadAsync().AsTask());
        var advance = Assert.Throws<RpcException>(() => body.AdvanceTo(default));

        Assert.Equal((StatusCode.Cancelled, StatusCode.Cancelled), (read.StatusCode, advance.StatusCode));
    }

    private sealed class ResetBody : PipeReader, IRequestBodyPipeFeature
    {
        public PipeReader Reader => this;

        private static IOException Reset => new("The client reset the request stream.");

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) => throw Reset;

        public override bool TryRead(out ReadResult result) => throw Reset;

        public override void AdvanceTo(SequencePosition consumed) => throw Reset;

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => throw Reset;

        public override void CancelPendingRead() => throw Reset;

        public override void Complete(Exception? exception = null) => throw Reset;
    }
}
