using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Pipeline;

/// <summary>
/// Writes a message of known size into few large buffers. Kestrel otherwise hands out blocks of 4 KiB, and renting,
/// chaining and returning them takes about a third of the CPU time of a list.
/// </summary>
internal sealed class LargeBufferWriter(IBufferWriter<byte> response, int messageBytes) : IBufferWriter<byte>
{
    private const int BlockBytes = 4 << 10, SmallBodyBytesMax = 64 << 10;
    /// <summary>The buffers come from the shared array pool, which keeps 32 of each size per core afterwards.</summary>
    private const int BufferBytesMax = 256 << 10;

    private int _left = messageBytes;

    /// <summary>Serializes a gRPC response, and returns its size.</summary>
    public static int Serialize(IMessage message, SerializationContext context)
    {
        var size = message.CalculateSize();
        context.SetPayloadLength(size);
        try
        {
            var writer = context.GetBufferWriter();
            if (message is RangeResponse { IsPacked: true } list) list.WritePacked(new LargeBufferWriter(writer, size));
            else message.WriteTo(size <= BlockBytes ? writer : new LargeBufferWriter(writer, size));
            context.Complete();
            return size;
        }
        catch (InvalidOperationException closed)
        {
            // At the deadline, the gRPC server completes the response on another thread, even during this method.
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, closed.Message));
        }
    }

    /// <summary>Sends a whole body. A large one is not retained while a slow client reads its copy.</summary>
    public static Task SendAsync(HttpResponse response, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
    {
        response.ContentLength = body.Length;
        return body.Length <= SmallBodyBytesMax || HttpMethods.IsHead(response.HttpContext.Request.Method)
            ? response.Body.WriteAsync(body, cancellationToken).AsTask()
            : SendLargeAsync(response, body, cancellationToken);

        static async Task SendLargeAsync(HttpResponse response, ReadOnlyMemory<byte> body,
            CancellationToken cancellationToken)
        {
            // Kestrel would copy what is written before the headers into small blocks.
            await response.StartAsync(cancellationToken).ConfigureAwait(false);
            new LargeBufferWriter(response.BodyWriter, body.Length).Write(body.Span);
#pragma warning disable IDE0059 // The state machine would keep the body alive during the flush.
            body = default;
#pragma warning restore IDE0059
            await response.BodyWriter.FlushAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public void Advance(int count)
    {
        _left -= count;
        response.Advance(count);
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => response.GetMemory(Enlarge(sizeHint));

    public Span<byte> GetSpan(int sizeHint = 0) => response.GetSpan(Enlarge(sizeHint));

    private int Enlarge(int sizeHint) => Math.Max(sizeHint, Math.Min(_left, BufferBytesMax));
}
