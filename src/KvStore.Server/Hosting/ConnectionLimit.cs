using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Tls;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Hosting;

/// <summary>
/// Refuses connections to a port beyond a number, so that they never take the last open files from the log and the
/// engine. Thread-safe.
/// </summary>
internal sealed class ConnectionLimit(string port, int max, ITimeSource time, ILogger logger)
{
    private const int IdleHandshakesMax = 2048;
    private static readonly TimeSpan PauseBetweenMessages = TimeSpan.FromMinutes(1);
    private readonly Lock _lock = new();
    private int _open;
    private long _refused;
    private MonotonicTime? _toldAt;

    /// <summary>Connections that are open.</summary>
    public int Open => Volatile.Read(ref _open);

    public int Max => max;

    /// <summary>The TLS handshakes of a web port get half of the cores, and at most half of its connections.</summary>
    public HandshakeLimit Handshakes { get; } =
        new(port, Math.Max(1, Environment.ProcessorCount / 2), Math.Clamp(max / 2, 1, IdleHandshakesMax), logger);

    /// <summary>Stands before whatever serves the connection.</summary>
    public ConnectionDelegate Guard(ConnectionDelegate next) => async connection =>
    {
        if (!TryEnter())
        {
            connection.Abort();
            return;
        }

        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            Leave();
        }
    };

    /// <param name="makeRoom">
    /// Ends a connection that matters less, if there is one: it leaves soon, and its place is taken now.
    /// </param>
    /// <returns>False: the connection is refused. True: it counts until <see cref="Leave"/>.</returns>
    public bool TryEnter(Func<bool>? makeRoom = null)
    {
        if (Interlocked.Increment(ref _open) <= max || makeRoom?.Invoke() == true) return true;
        Leave();
        Refused();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _open);

    /// <summary>The first refusal is told at once, those after it once a minute.</summary>
    private void Refused()
    {
        lock (_lock)
        {
            _refused++;
            var now = time.Now;
            if (_toldAt is { } before && now - before < PauseBetweenMessages) return;
            ServerLog.ConnectionsRefused(logger, port, max, _refused);
            _toldAt = now;
            _refused = 0;
        }
    }
}
