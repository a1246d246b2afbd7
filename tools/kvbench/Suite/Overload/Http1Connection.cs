using System.Buffers;
using System.Buffers.Text;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Bench.Suite.Overload;

/// <summary>A minimal HTTP/1.1 client, which understands only the responses of a node.</summary>
internal sealed class Http1Connection(IPEndPoint node) : IDisposable
{
    private const int StatusOffset = 9;

    private readonly Socket _socket = LoadSocket.Create();
    private readonly ArrayBufferWriter<byte> _received = new(), _body = new();

    /// <summary>The caller writes the next request here.</summary>
    public ArrayBufferWriter<byte> Request { get; } = new();

    /// <summary>Whether the last exchange has completed, and the node keeps the connection open.</summary>
    public bool IsReusable { get; private set; }

    /// <returns>The status, and the body, which is valid until the next exchange.</returns>
    public async ValueTask<(int Status, ReadOnlyMemory<byte> Body)> ExchangeAsync(CancellationToken timeout)
    {
        IsReusable = false;
        if (!_socket.Connected) await _socket.ConnectAsync(node, timeout);
        await _socket.SendAsync(Request.WrittenMemory, timeout);
        Request.ResetWrittenCount();

        _received.ResetWrittenCount();
        while (true)
        {
            var count = await _socket.ReceiveAsync(_received.GetMemory(sizeHint: 2048), timeout);
            if (count == 0) throw new IOException("The node has closed the connection.");
            _received.Advance(count);
            if (TryParse(_received.WrittenSpan) is { } status) return (status, _body.WrittenMemory);
        }
    }

    public void Dispose() => _socket.Dispose();

    private static int ReadNumber(ReadOnlySpan<byte> text, char format = 'D') =>
        Utf8Parser.TryParse(text, out int number, out _, format) ? number
            : throw new BenchException("A node has sent a malformed HTTP response.");

    /// <summary>Copies the body and returns the status, or returns null if the response is incomplete.</summary>
    private int? TryParse(ReadOnlySpan<byte> response)
    {
        if (response.IndexOf("\r\n\r\n"u8) is not (>= 0 and var headEnd)) return null;
        var head = response[..headEnd];
        var rest = response[(headEnd + 4)..];

        _body.ResetWrittenCount();
        if (head.IndexOf("Transfer-Encoding: chunked"u8) >= 0)
        {
            if (!response.EndsWith("\r\n0\r\n\r\n"u8) || !TryJoinChunks(rest)) return null;
        }
        else
        {
            var name = "Content-Length: "u8;
            var length = head.IndexOf(name) is >= 0 and var start ? ReadNumber(head[(start + name.Length)..]) : 0;
            if (rest.Length < length) return null;
            _body.Write(rest);
        }

        IsReusable = head.IndexOf("Connection: close"u8) < 0;
        return ReadNumber(head[StatusOffset..]);
    }

    private bool TryJoinChunks(ReadOnlySpan<byte> chunks)
    {
        while (chunks.IndexOf("\r\n"u8) is > 0 and var lineEnd)
        {
            var (start, length) = (lineEnd + 2, ReadNumber(chunks, 'X'));
            if (length == 0) return true;
            if (chunks.Length < start + length + 2) break;
            _body.Write(chunks.Slice(start, length));
            chunks = chunks[(start + length + 2)..];
        }
        return false;
    }
}
