using System.Buffers;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Grpc.AspNetCore.Server;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Guards;
using KvStore.Server.Http;
using KvStore.Server.Memory;
using KvStore.Server.Methods;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.Grpc;

/// <summary>
/// The request body as the gRPC server reads it. When the header of a large message arrives, the caller is
/// authenticated and memory is reserved before the message is received. The reservation grows by the objects of
/// the message before it is parsed. A short message that inflates or parses to a large one is admitted in the same
/// way once it has been received. The gRPC server consumes only whole messages, so every read begins with a header.
/// </summary>
internal sealed class GrpcRequestBody(HttpExchange exchange, EarlyAuthenticator authenticator, int messageBytesMax)
    : PipeReader, IRequestBodyPipeFeature
{
    private const int HeaderBytes = 5;
    private const int SmallBytesMax = RequestLimits.OpenRequestBytesMax;

    /// <summary>An uncompressed message up to this length cannot have enough objects to be counted.</summary>
    public const int UnexaminedBytesMax = ParsingMemory.StepBytes / ParsedSize.BytesPerWireByteMax;

    private readonly PipeReader _body = exchange.Body;
    private Reservation? _memory;
    /// <summary>
    /// The reservation for a message that needs no authentication. A stream has none, because it handles such messages
    /// one at a time.
    /// </summary>
    private Reservation? _small;
    /// <summary>The length of the admitted message until it has been received, and otherwise 0.</summary>
    private int _receiving;
    /// <summary>Whether the next read releases the memory. A unary call keeps it until it completes.</summary>
    private bool _isReleasedByRead;

    public PipeReader Reader => this;

    private IMethod? Method => exchange.Http.GetEndpoint()?.Metadata.GetMetadata<GrpcMethodMetadata>()?.Method;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        if (_isReleasedByRead && _receiving == 0) _memory!.Release();
        ReadResult read;
        try
        {
            read = await _body.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (IOException gone)
        {
            throw Cancelled(gone);
        }
        try
        {
            var (length, isCompressed) = HeaderOf(read.Buffer);
            // A request to the JSON gateway can also claim the gRPC content type. The gateway admits requests itself.
            if ((length > UnexaminedBytesMax || isCompressed) && exchange.GrpcCall is { } call)
            {
                if (_receiving == 0 && length > SmallBytesMax) await AdmitAsync(call, length).ConfigureAwait(false);
                else if (_small is null && length is >= Reservation.BytesMin and <= SmallBytesMax
                    && Method?.Type != MethodType.DuplexStreaming)
                    await AdmitSmallAsync(call, length).ConfigureAwait(false);
                if (read.Buffer.Length - HeaderBytes >= length)
                    await CountAsync(call, read.Buffer.Slice(HeaderBytes, length), isCompressed).ConfigureAwait(false);
            }
        }
        catch (Exception e)
        {
            AdvanceTo(read.Buffer.Start);
            // No handler runs yet, unless the requests arrive as a stream.
            var error = Method is { Type: not MethodType.DuplexStreaming } method
                ? exchange.Confine(e, method.FullName, mayWrite: false) : null;
            if ((error ?? (e as NodeException)?.Error) is { } refusal)
                throw StandardErrorDetails.AddTo(Errors.ToRpc(refusal), MethodTable.Find(Method?.FullName ?? ""),
                    exchange.IsForwarded);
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

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        try
        {
            _body.AdvanceTo(consumed, examined);
        }
        catch (IOException gone)
        {
            throw Cancelled(gone);
        }
    }

    public override void CancelPendingRead() => _body.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _body.Complete(exception);

    /// <summary>
    /// The web server reports a reset or a disconnect to the reader just before it marks the call as cancelled. Its
    /// exception would then be logged and counted as an internal error.
    /// </summary>
    private static RpcException Cancelled(IOException gone) => new(new Status(StatusCode.Cancelled, gone.Message));

    /// <summary>
    /// Reads the gRPC header. Returns the default if the header is incomplete or the gRPC server will refuse the
    /// message as too large.
    /// </summary>
    private (int Length, bool IsCompressed) HeaderOf(in ReadOnlySequence<byte> buffer)
    {
        var header = new SequenceReader<byte>(buffer);
        return header.TryRead(out var flag) && header.TryReadBigEndian(out int length)
            && (uint)length <= messageBytesMax ? (length, flag == 1) : default;
    }

    /// <summary>Reserves the memory that a received message will take when it is inflated and parsed.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask CountAsync(ServerCallContext call, ReadOnlySequence<byte> message, bool isCompressed)
    {
        _small?.Keep(message.Length);
        var size = isCompressed
            ? await MeasureCompressedAsync(call, message).ConfigureAwait(false) : Measure(call, message);
        if (_receiving == 0)
        {
            if (size is { Length: <= SmallBytesMax, Objects: <= ParsingMemory.StepBytes }) return;
            await AdmitAsync(call, size.Length).ConfigureAwait(false);
        }
        _memory!.Keep(_receiving);
        new ParsingMemory(_memory).Add(size.Objects + (long)Math.Max(0, size.Length - _receiving) * _memory.Copies);
        _receiving = 0;
    }

    /// <summary>Inflates only a small message for an anonymous caller, who may be signing in.</summary>
    private async ValueTask<(int Length, long Objects)> MeasureCompressedAsync(ServerCallContext call,
        ReadOnlySequence<byte> message)
    {
        if (_receiving == 0)
        {
            if (MeasureInflated(call, message, SmallBytesMax) is { } small) return small;
            await RequireUserAsync(call).ConfigureAwait(false);
        }
        return MeasureInflated(call, message, messageBytesMax) ?? throw new RpcException(new Status(
            StatusCode.ResourceExhausted, $"the decompressed request exceeds the limit of {messageBytesMax} bytes"));
    }

    /// <summary>Returns null if the inflated message is longer than the limit.</summary>
    private (int Length, long Objects)? MeasureInflated(ServerCallContext call, ReadOnlySequence<byte> message,
        int bytesMax)
    {
        using var compressed = Create(message).AsStream();
        var encoding = exchange.Http.Request.Headers.GrpcEncoding.FirstOrDefault();
        using Stream? inflated = encoding?.ToLowerInvariant() switch
        {
            "gzip" => new GZipStream(compressed, CompressionMode.Decompress),
            "deflate" => new ZLibStream(compressed, CompressionMode.Decompress),
            _ => null,
        };
        // The gRPC server refuses every other encoding.
        if (inflated is null) return (0, 0);
        using var buffer = MemoryPool<byte>.Shared.Rent(bytesMax);
        var length = inflated.ReadAtLeast(buffer.Memory.Span[..bytesMax], bytesMax, throwOnEndOfStream: false);
        return inflated.ReadByte() < 0 ? Measure(call, new(buffer.Memory[..length])) : null;
    }

    private static (int Length, long Objects) Measure(ServerCallContext call, ReadOnlySequence<byte> message) =>
        ((int)message.Length, ParsedSize.Of(call.Method, message));

    /// <summary>The health service is not in the method table.</summary>
    private ValueTask RequireUserAsync(ServerCallContext call) => authenticator.RequireUserAsync(
        GrpcTransport.ContextOf(MethodTable.Find(call.Method)
            ?? ApiMethod.Route(ApiKind.Native, call.Method, CallEffect.Reads, TimeLimit.Short, MemoryClass.Control),
            call));

    private async Task AdmitSmallAsync(ServerCallContext call, int length)
    {
        _small = exchange.Memory.Request;
        await _small.HoldAsync(length, call.CancellationToken).ConfigureAwait(false);
        _small.Transfer(length);
    }

    private async Task AdmitAsync(ServerCallContext call, int length)
    {
        await RequireUserAsync(call).ConfigureAwait(false);
        _memory ??= exchange.Memory.NewRequest();
        await _memory.HoldAsync(length, call.CancellationToken).ConfigureAwait(false);
        _memory.Transfer(length);
        _receiving = length;
        _isReleasedByRead = Method?.Type == MethodType.DuplexStreaming;
    }
}
