using System.Buffers;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvStore.Raft;
using KvStore.Server.Tls;

namespace KvStore.Server.Transport;

/// <summary>TLS on a connection between nodes; both have shown a certificate of the cluster.</summary>
internal sealed class PeerTls : IDisposable
{
    /// <summary>A record adds less than that to at most 16 KiB (RFC 8446, 5.2).</summary>
    private const int RecordBytes = 16 << 10, RecordOverhead = 64;
    private readonly RecordStream _records;
    private readonly SslStream _stream;
    private readonly TrustedConnections.Connection _trusted;

    private PeerTls(Socket socket, ReadOnlyMemory<byte> ahead, NodeTls tls)
    {
        _trusted = tls.Connections.Open(() => End(socket));
        _records = new RecordStream(socket, ahead);
        _stream = new SslStream(_records);
    }

    /// <summary>For what the other side sends.</summary>
    public Stream Stream => _stream;

    /// <exception cref="IOException">There is no TLS with that node.</exception>
    public static PeerTls Call(Socket socket, NodeTls tls, NodeId node)
    {
        var connection = new PeerTls(socket, default, tls);
        string? refusal = null;
        try
        {
            var options = tls.ClientTo(node, why => refusal = why).Options();
            options.RemoteCertificateValidationCallback =
                connection._trusted.Noting(options.RemoteCertificateValidationCallback);
            connection._stream.AuthenticateAsClient(options);
            return connection;
        }
        catch (Exception e) when (e is AuthenticationException or IOException or SocketException
            or ObjectDisposedException)
        {
            connection.Dispose();
            throw new IOException($"TLS: {refusal ?? e.Message}", e);
        }
    }

    /// <param name="socket">The accepted one.</param>
    /// <param name="ahead">What it has sent already.</param>
    /// <param name="tls">This node's.</param>
    /// <exception cref="IOException">There is no TLS with the caller.</exception>
    public static PeerTls Answer(Socket socket, ReadOnlySpan<byte> ahead, NodeTls tls)
    {
        var connection = new PeerTls(socket, ahead.ToArray(), tls);
        try
        {
            var options = tls.ServerOptions(socket.RemoteEndPoint, CallerCertificate.Needed);
            options.RemoteCertificateValidationCallback =
                connection._trusted.Noting(options.RemoteCertificateValidationCallback);
            connection._stream.AuthenticateAsServer(options);
            return connection;
        }
        catch (Exception e) when (e is AuthenticationException or IOException or SocketException
            or ObjectDisposedException)
        {
            connection.Dispose();
            throw new IOException($"TLS: {e.Message}", e);
        }
    }

    /// <summary>Why the other side is not that node; null: it is.</summary>
    public string? Refusal(NodeTls tls, NodeId node) =>
        tls.RefuseNode((X509Certificate2)_stream.RemoteCertificate!, node);

    /// <summary>
    /// The records of a frame, in a rented buffer instead of the frame's. All have to be sent, in the order in which
    /// they were made.
    /// </summary>
    public ArraySegment<byte> Seal(ArraySegment<byte> frame)
    {
        _records.Keep(frame.Count + (frame.Count / RecordBytes + 1) * RecordOverhead);
        _stream.Write(frame);
        ArrayPool<byte>.Shared.Return(frame.Array!);
        return _records.Take();
    }

    public void Dispose()
    {
        _trusted.Dispose();
        _stream.Dispose();
    }

    /// <summary>The socket stays its owner's, who may be sending on it and sees a connection that broke.</summary>
    private static void End(Socket socket)
    {
        try
        {
            socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // It has ended by itself.
        }
    }
}
