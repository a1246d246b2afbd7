using KvStore.Node;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Server.Requests;

/// <summary>
/// Limits the streaming calls of one connection, so that a client which leaks streams receives an error and can still
/// make unary calls. Thread-safe.
/// </summary>
internal sealed class ConnectionStreamLimiter(int max)
{
    public const int DefaultMax = 32_768;

    private int _open;

    /// <summary>Returns the connection middleware that gives each connection its own count.</summary>
    public static Func<ConnectionDelegate, ConnectionDelegate> Limit(int max) => next => connection =>
    {
        connection.Features.Set(new ConnectionStreamLimiter(max));
        return next(connection);
    };

    /// <summary>
    /// Counts a stream against its connection's limit until the response is complete. Streams that another node relays
    /// are not counted. They belong to many different clients, and the relaying node opens a further connection when it
    /// reaches the HTTP/2 stream limit.
    /// </summary>
    /// <exception cref="NodeException">The connection has reached the limit.</exception>
    public static void Admit(IncomingRequest request)
    {
        if (!request.IsForwarded) request.Streams?.Enter(request);
    }

    private void Enter(IncomingRequest request)
    {
        if (Interlocked.Increment(ref _open) > max)
        {
            Interlocked.Decrement(ref _open);
            throw new NodeException(new NodeError(NodeErrorCode.ResourceExhausted,
                $"the connection has reached the limit of {max} open streams; close the streams that are no longer "
                + "needed, or open another connection"));
        }

        request.OnCompleted(static streams =>
        {
            Interlocked.Decrement(ref ((ConnectionStreamLimiter)streams)._open);
            return Task.CompletedTask;
        }, this);
    }
}
