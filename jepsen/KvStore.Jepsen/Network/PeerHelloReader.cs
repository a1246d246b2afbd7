using System.Buffers.Binary;
using System.Net.Sockets;

namespace KvStore.Jepsen.Network;

/// <summary>
/// Reads the first frame of a peer connection to identify the connecting node. The frame consists of a length, a
/// checksum and a Hello message (docs/internals/formats/peer.md). In a tunnel, the connecting node is the relay.
/// </summary>
internal static class PeerHelloReader
{
    private const int HeaderBytes = 8;
    private const int HelloBytesMax = 4096;
    private const int NodeIdField = 2, RelayedByField = 21;
    private const int Fixed64 = 1, LengthDelimited = 2;

    /// <returns>The id of the connecting node (null with TLS) and the bytes that were read, or null if no valid
    /// greeting arrived.</returns>
    public static async ValueTask<(int? Node, ReadOnlyMemory<byte> Bytes)?> ReadAsync(Socket socket,
        CancellationToken cancellationToken)
    {
        var bytes = new byte[HeaderBytes + HelloBytesMax];
        if (!await FillAsync(socket, bytes.AsMemory(0, HeaderBytes), cancellationToken))
            return null;
        // Detect a TLS connection. These bytes start a TLS handshake record of version 3.x (RFC 8446, 5.1), and cannot
        // be the length of a valid greeting.
        if (bytes is [22, 3, > 0, ..]) return (null, bytes.AsMemory(0, HeaderBytes));
        var length = BinaryPrimitives.ReadInt32LittleEndian(bytes);
        if (length is <= 0 or > HelloBytesMax) return null;
        if (!await FillAsync(socket, bytes.AsMemory(HeaderBytes, length), cancellationToken))
            return null;
        return NodeOf(bytes.AsSpan(HeaderBytes, length)) is { } node
            ? (node, bytes.AsMemory(0, HeaderBytes + length)) : null;
    }

    private static int? NodeOf(ReadOnlySpan<byte> hello)
    {
        int? node = null;
        while (hello.Length > 0)
        {
            var tag = Varint(ref hello);
            var number = (tag & 7) == Fixed64 ? sizeof(ulong) : Varint(ref hello);
            if (tag >> 3 is NodeIdField or RelayedByField) node = (int)number;
            if ((tag & 7) is not (Fixed64 or LengthDelimited)) continue;
            if (number > (ulong)hello.Length) return null;
            hello = hello[(int)number..];
        }

        return node;
    }

    private static ulong Varint(ref ReadOnlySpan<byte> bytes)
    {
        var value = 0ul;
        for (var shift = 0; bytes.Length > 0 && shift < 64; shift += 7)
        {
            var b = bytes[0];
            bytes = bytes[1..];
            value |= (ulong)(b & 0x7F) << shift;
            if (b < 0x80) break;
        }

        return value;
    }

    private static async ValueTask<bool> FillAsync(Socket socket, Memory<byte> target,
        CancellationToken cancellationToken)
    {
        while (target.Length > 0)
        {
            var read = await socket.ReceiveAsync(target, cancellationToken);
            if (read == 0) return false;
            target = target[read..];
        }

        return true;
    }
}
