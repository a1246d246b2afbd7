using KvStore.Protocol.Liveness;

namespace KvStore.Protocol;

/// <summary>
/// A pool of connections to one node. A call uses the first connection on which fewer than 100 calls are waiting for
/// response headers. Kestrel may allow 1,000 streams per connection, but it keeps only 100 stream objects for reuse.
/// Each call beyond that number would make the server allocate and discard a stream object.
/// </summary>
/// <param name="open">Creates a connection.</param>
/// <param name="credentials">Returns the current credentials. When they change, the connections are replaced.</param>
/// <param name="observer">Is notified whether requests reach the node.</param>
/// <param name="monitor">Names the connections that have stopped answering, which new calls avoid.</param>
internal sealed class NodeConnectionPool(Func<HttpMessageHandler> open, Func<object?>? credentials = null,
    IConnectionObserver? observer = null, SilenceMonitor? monitor = null) : HttpMessageHandler
{
    internal const int CallsPerConnection = 100;

    /// <summary>
    /// When this many connections exist and all are busy, a call uses the connection with the fewest waiting calls.
    /// </summary>
    internal const int ConnectionsMax = 8;

    /// <summary>
    /// The idle time after which each connection but the first is closed. Its handler reconnects when it is next used.
    /// </summary>
    private static readonly TimeSpan ExtraIdleMax = TimeSpan.FromSeconds(20);

    private readonly Lock _growing = new();

    /// <summary>The current connections. The array is copy-on-write, so readers need no lock.</summary>
    private Connection[] _connections = [new Connection(open())];

    private object? _openedWith = credentials?.Invoke();

    /// <summary>
    /// The connections for the previous credentials. They stay open, because a call may already have selected one of
    /// them.
    /// </summary>
    private Connection[] _former = [];

    private bool _disposed;
    private uint _rotation;

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken) =>
        Choose(request.Headers.Remove(CallHeaders.AfterTimeout)).SendAsync(request, observer, cancellationToken);

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            lock (_growing)
            {
                _disposed = true;
                foreach (var connection in _connections.Concat(_former)) connection.Dispose();
            }
        }

        base.Dispose(disposing);
    }

    private Connection Choose(bool isAfterTimeout)
    {
        if (credentials is not null && credentials() != Volatile.Read(ref _openedWith)) ReplaceConnections();
        var connections = Volatile.Read(ref _connections);
        foreach (var connection in connections)
            if (connection.Waiting < CallsPerConnection
                && monitor?.IsSuspect(connection.Handler, isAfterTimeout) != true)
                return connection;
        return TryGrow(connections.Length) ?? ChooseInFullPool(connections, isAfterTimeout);
    }

    private Connection ChooseInFullPool(Connection[] connections, bool isAfterTimeout)
    {
        var usable = Array.FindAll(connections,
            connection => monitor?.IsSuspect(connection.Handler, isAfterTimeout: false) != true);
        if (usable.Length == 0) usable = connections;
        // After a timeout, any of the quiet connections may be the dropped one.
        return isAfterTimeout ? usable[Interlocked.Increment(ref _rotation) % usable.Length]
            : usable.MinBy(static connection => connection.Waiting)!;
    }

    /// <summary>
    /// Replaces the connections after the credentials have changed. Running calls keep their connections.
    /// </summary>
    private void ReplaceConnections()
    {
        lock (_growing)
        {
            var current = credentials!();
            if (_disposed || current == _openedWith) return;
            foreach (var connection in _former) connection.Dispose();
            _former = _connections;
            Volatile.Write(ref _connections, [new Connection(open())]);
            Volatile.Write(ref _openedWith, current);
        }
    }

    /// <summary>
    /// Adds a connection, or returns the connection that another thread has just added. Returns null if the pool is
    /// full or disposed.
    /// </summary>
    private Connection? TryGrow(int seen)
    {
        if (seen >= ConnectionsMax) return null;
        lock (_growing)
        {
            if (_disposed) return null;
            if (_connections.Length != seen) return _connections[^1];
            var handler = open();
            if (handler is SocketsHttpHandler sockets) sockets.PooledConnectionIdleTimeout = ExtraIdleMax;
            Volatile.Write(ref _connections, [.. _connections, new Connection(handler)]);
            return _connections[^1];
        }
    }

    /// <summary>
    /// Wraps a handler that uses a single connection as long as the server allows more streams on it.
    /// </summary>
    private sealed class Connection(HttpMessageHandler handler) : IDisposable
    {
        private readonly HttpMessageInvoker _http = new(handler);
        private int _waiting;

        public HttpMessageHandler Handler { get; } = handler;

        public int Waiting => Volatile.Read(ref _waiting);

        public async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, IConnectionObserver? watcher,
            CancellationToken cancellationToken)
        {
            Interlocked.Increment(ref _waiting);
            try
            {
                var response = await _http.SendAsync(request, cancellationToken).ConfigureAwait(false);
                watcher?.Answered(response);
                return response;
            }
            catch (HttpRequestException e)
            {
                watcher?.Failed(e);
                throw;
            }
            finally
            {
                Interlocked.Decrement(ref _waiting);
            }
        }

        public void Dispose() => _http.Dispose();
    }
}
