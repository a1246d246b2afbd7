using System.Buffers.Binary;
using System.Net;
using Google.Protobuf;

namespace KvStore.Server.Tests.Memory;

/// <summary>The body of a gRPC request. It sends its last bytes and ends only when a task has completed.</summary>
internal sealed class GrpcContent : HttpContent
{
    private readonly byte[] _frame;
    private readonly int _withheldBytes;
    private readonly Task _release;

    private GrpcContent(IMessage message, int withheldBytes, Task release)
    {
        (_frame, _withheldBytes, _release) = ([0, 0, 0, 0, 0, .. message.ToByteArray()], withheldBytes, release);
        BinaryPrimitives.WriteInt32BigEndian(_frame.AsSpan(1), _frame.Length - 5);
        Headers.ContentType = new("application/grpc");
    }

    public static HttpRequestMessage Request(string url, IMessage message, int withheldBytes, Task release) =>
        new(HttpMethod.Post, url)
        {
            Version = HttpVersion.Version20, VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new GrpcContent(message, withheldBytes, release),
        };

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context,
        CancellationToken cancellationToken)
    {
        await stream.WriteAsync(_frame.AsMemory(..^_withheldBytes), cancellationToken);
        await stream.FlushAsync(cancellationToken);
        await _release.WaitAsync(cancellationToken);
        await stream.WriteAsync(_frame.AsMemory(^_withheldBytes..), cancellationToken);
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }
}
