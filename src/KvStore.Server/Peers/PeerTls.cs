using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using KvStore.Raft;
using KvStore.Server.Tls;
using KvStore.Storage;

namespace KvStore.Server.Peers;

/// <summary>
/// Mutual TLS on a connection between two nodes, each of which presents a certificate of the cluster.
/// </summary>
internal sealed class PeerTls : IDisposable
{
    /// <summary>
    /// A TLS record holds at most 16 KiB, and adds less than <see cref="RecordOverhead"/> bytes (RFC 8446, 5.2).
    /// </summary>
    private const int RecordBytes = 16 << 10, RecordOverhead = 64;
    private readonly TlsWriteBufferStream _records;
    private readonly SslStream _stream;
    private readonly TrustedConnections.Connection _trusted;

    private PeerTls(Socket socket, ReadOnlyMemory<byte> ahead, NodeTls tls)
    {
        _trusted = tls.Connections.Open(() => End(socket));
        _records = new TlsWriteBufferStream(socket, ahead);
        _stream = new SslStream(_records);
    }

    /// <summary>The stream from which the peer's decrypted data is read.</summary>
    public Stream Stream => _stream;

    public X509Certificate2 Certificate => (X509Certificate2)_stream.RemoteCertificate!;

    /// <exception cref="IOException">The TLS handshake with the node failed.</exception>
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

    /// <param name="socket">The accepted socket.</param>
    /// <param name="ahead">The bytes that have already been read from the socket.</param>
    /// <param name="tls">This node's TLS configuration.</param>
    /// <exception cref="IOException">The TLS handshake with the caller failed.</exception>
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

    /// <summary>Returns why the peer's certificate does not belong to the node, or null if it does.</summary>
    public string? Refusal(NodeTls tls, NodeId node) => tls.RefuseNode(Certificate, node);

    /// <summary>
    /// Encrypts a frame into a new pooled buffer, and returns the frame's buffer to the pool. All encrypted frames must
    /// be sent, in the order in which they were encrypted.
    /// </summary>
    public ArraySegment<byte> Seal(ArraySegment<byte> frame)
    {
        _records.Keep(frame.Count + (frame.Count / RecordBytes + 1) * RecordOverhead);
        _stream.Write(frame);
        BufferPool.Return(frame.Array!);
        return _records.Take();
    }

    public void Dispose()
    {
        _trusted.Dispose();
        _stream.Dispose();
    }

    /// <summary>
    /// Shuts the socket down without disposing it, because its owner may be sending on it. The owner then sees a broken
    /// connection.
    /// </summary>
    private static void End(Socket socket)
    {
        try
        {
            socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection has already closed.
        }
    }
}
