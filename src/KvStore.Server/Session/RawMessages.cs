using System.Buffers;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Server.Session;

/// <summary>A serialized <see cref="SessionRequest"/>, whose batches are copied into the Raft log unchanged.</summary>
internal sealed record RawRequest(byte[] Bytes);

/// <summary>
/// A <see cref="SessionResponse"/> as a list of serialized buffers. Writing the response returns them to the pool.
/// </summary>
internal sealed class RawResponse
{
    public List<ResultBuffer> Pieces { get; } = [];
}

internal static class RawMessages
{
    public static readonly Method<RawRequest, RawResponse> Session =
        new(MethodType.DuplexStreaming, "kvstore.v1.Kv", "Session",
        Marshallers.Create<RawRequest>((_, _) => throw new NotSupportedException("the server only reads requests"),
            context => new RawRequest(context.PayloadAsReadOnlySequence().ToArray())),
        Marshallers.Create<RawResponse>(Write,
            _ => throw new NotSupportedException("the server only writes responses")));

    private static void Write(RawResponse response, SerializationContext context)
    {
        var length = 0;
        foreach (var piece in response.Pieces) length += piece.Length;
        context.SetPayloadLength(length);
        var writer = context.GetBufferWriter();
        foreach (var piece in response.Pieces)
        {
            writer.Write(piece.Written);
            piece.Release();
        }

        context.Complete();
        response.Pieces.Clear();
    }
}
