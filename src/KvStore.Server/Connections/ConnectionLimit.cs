using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Tls;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Connections;

/// <summary>
/// Limits the connections to a port, so that they cannot use up the file descriptors that the write-ahead log and the
/// storage engine need. Thread-safe.
/// </summary>
internal sealed class ConnectionLimit(string port, int max, ITimeSource time, ILogger logger)
{
    private const int IdleHandshakesMax = 2048;
    private static readonly TimeSpan PauseBetweenMessages = TimeSpan.FromMinutes(1);
    private readonly Lock _lock = new();
    /// <summary>The connections beyond the limit, oldest first. They use the reserve of file descriptors.</summary>
    private readonly List<ExcessConnection> _excess = [];
    private readonly int _excessMax = Math.Clamp(max / 8, 1, 256);
    private int _open;
    private long _refused;
    private MonotonicTime? _toldAt;

    /// <summary>The number of open connections.</summary>
    public int Open => Volatile.Read(ref _open);

    public int Max => max;

    /// <summary>
    /// Limits the TLS handshakes of a port that Kestrel serves. They may use half of the cores, and idle handshakes may
    /// occupy at most half of the port's connections.
    /// </summary>
    public HandshakeLimit Handshakes { get; } =
        new(port, Math.Max(1, Environment.ProcessorCount / 2), Math.Clamp(max / 2, 1, IdleHandshakesMax), logger);

    /// <summary>Returns connection middleware that enforces the limit before the connection is served.</summary>
    public ConnectionDelegate Guard(ConnectionDelegate next) => async connection =>
    {
        var excess = TryEnter() ? null : AddExcess(connection);
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            if (excess is not null)
                lock (_lock) _excess.Remove(excess);
            if (excess is null or { IsAdmitted: true }) Leave();
        }
    };

    /// <summary>Makes the connection an ordinary one if the port has room now.</summary>
    public bool TryAdmit(ExcessConnection connection)
    {
        lock (_lock)
        {
            if (!_excess.Contains(connection)) return connection.IsAdmitted;
            if (Interlocked.Increment(ref _open) <= max) connection.IsAdmitted = _excess.Remove(connection);
            else Leave();
            return connection.IsAdmitted;
        }
    }

    /// <param name="makeRoom">Closes a less important connection and returns true, if there is one. The new connection
    /// is admitted without waiting for that connection to close.</param>
    /// <returns>False if the connection is refused. Otherwise, it is counted until <see cref="Leave"/> is
    /// called.</returns>
    public bool TryEnter(Func<bool>? makeRoom = null)
    {
        if (Interlocked.Increment(ref _open) <= max || makeRoom?.Invoke() == true) return true;
        Leave();
        Refused();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _open);

    /// <summary>Closes the oldest excess connection if necessary, so that the newest always gets an answer.</summary>
    private ExcessConnection AddExcess(ConnectionContext connection)
    {
        var excess = new ExcessConnection(this, connection.Abort);
        connection.Features.Set(excess);
        lock (_lock)
        {
            _excess.Add(excess);
            if (_excess.Count <= _excessMax) return excess;
            var oldest = _excess[0];
            _excess.RemoveAt(0);
            oldest.Abort();
            return excess;
        }
    }

    /// <summary>Logs the first refusal immediately, and later refusals at most once per minute.</summary>
    private void Refused()
    {
        lock (_lock)
        {
            _refused++;
            var now = time.Now;
            if (_toldAt is { } before && now - before < PauseBetweenMessages) return;
            ServerLogMessages.ConnectionsRefused(logger, port, max, _refused);
            _toldAt = now;
            _refused = 0;
        }
    }
}
