using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using KvStore.Server.Access;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.Memory;

/// <summary>
/// The request body as the gRPC server reads it. When the header of a large message arrives, the caller is
/// authenticated and memory is reserved before the message is received. The reservation grows by the objects of
/// the message before it is parsed. The gRPC server consumes only whole messages, so every read begins with a header.
/// </summary>
internal sealed class GrpcRequestBody(HttpContext http, EarlyAuthenticator authenticator, int messageBytesMax)
    : PipeReader, IRequestBodyPipeFeature
{
    private const int HeaderBytes = 5;

    private readonly PipeReader _body = http.Request.BodyReader;
    private Reservation? _memory;
    /// <summary>The length of the admitted message until it has been received, and otherwise 0.</summary>
    private int _receiving;
    /// <summary>Whether the next read releases the memory. A unary call keeps it until it completes.</summary>
    private bool _isReleasedByRead;

    public PipeReader Reader => this;

    private IMethod? Method => http.GetEndpoint()?.Metadata.GetMetadata<GrpcMethodMetadata>()?.Method;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_isReleasedByRead && _receiving == 0) _memory!.Release();
        var read = await _body.ReadAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_receiving == 0 && LengthOf(read.Buffer) is > EarlyAuthenticator.OpenRequestBytesMax and var length)
                await AdmitAsync(length).ConfigureAwait(false);
            if (_receiving > 0 && read.Buffer.Length - HeaderBytes >= _receiving)
            {
                _memory!.Keep(_receiving);
                new ParsingMemory(_memory)
                    .Add(ParsedSize.Of(Method?.FullName ?? "", read.Buffer.Slice(HeaderBytes, _receiving)));
                _receiving = 0;
            }
        }
        catch
        {
            _body.AdvanceTo(read.Buffer.Start);
            throw;
        }
        return read;
    }

    /// <summary>Always returns false, so that the caller falls back to <see cref="ReadAsync"/>.</summary>
    public override bool TryRead(out ReadResult result)
    {
        result = default;
        return false;
    }

    public override void AdvanceTo(SequencePosition consumed) => _body.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _body.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _body.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _body.Complete(exception);

    /// <summary>
    /// Returns the message length from the gRPC header, or 0 if the header is incomplete or the gRPC server will refuse
    /// the message as too large.
    /// </summary>
    private int LengthOf(in ReadOnlySequence<byte> buffer)
    {
        var header = new SequenceReader<byte>(buffer);
        return header.TryRead(out _) && header.TryReadBigEndian(out int length) && length <= messageBytesMax
            ? length : 0;
    }

    private async Task AdmitAsync(int length)
    {
        // A request to the JSON gateway can also claim the gRPC content type. The gateway admits its requests itself.
        if (http.Features.Get<IServerCallContextFeature>()?.ServerCallContext is not { } call) return;
        await authenticator.RequireUserAsync(call).ConfigureAwait(false);
        _memory ??= CallMemory.Of(http).NewRequest();
        await _memory.HoldAsync(length, call.CancellationToken).ConfigureAwait(false);
        _memory.Transfer(length);
        _receiving = length;
        _isReleasedByRead = Method?.Type == MethodType.DuplexStreaming;
    }
}
