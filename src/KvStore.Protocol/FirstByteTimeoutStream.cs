using System.Net.Sockets;

namespace KvStore.Protocol;

/// <summary>
/// A connection that fails if the peer's first bytes do not arrive in time. A proxy without a backend accepts
/// connections but never responds, whereas a node answers the TLS handshake or the HTTP/2 preface at once.
/// </summary>
internal sealed class FirstByteTimeoutStream(Socket socket, TimeSpan limit) : NetworkStream(socket, ownsSocket: true)
{
    private bool _hasReplied;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        _hasReplied ? base.ReadAsync(buffer, cancellationToken) : ReadFirstAsync(buffer, cancellationToken);

    private async ValueTask<int> ReadFirstAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        using var timeLimit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeLimit.ExpireAfter(limit);
        int count;
        try
        {
            count = await base.ReadAsync(buffer, timeLimit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Fail only if no data is waiting. If this process was paused, the timeout can fire although the reply has
            // arrived.
            if (Socket.Available == 0)
                throw new IOException("The address accepted the connection but did not answer.",
                    new SocketException((int)SocketError.TimedOut));
            count = await base.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
        _hasReplied = true;
        return count;
    }
}
