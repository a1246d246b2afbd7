namespace KvStore.Protocol;

/// <summary>
/// The connections to one node. A call goes to the first on which fewer than a hundred wait for their answers to begin:
/// a server may allow a thousand streams on a connection and still keep no more than a hundred of them for reuse, as
/// Kestrel does, and every further call then makes a stream and drops it.
/// </summary>
/// <param name="open">Makes a connection.</param>
/// <param name="credentials">What connections are opened with: once that is another, so are they.</param>
/// <param name="observer">Learns whether requests reach the node.</param>
internal sealed class ConnectionSpread(Func<HttpMessageHandler> open, Func<object?>? credentials = null,
    IConnectionObserver? observer = null) : HttpMessageHandler
{
    internal const int CallsPerConnection = 100;

    /// <summary>Beyond so many, calls go to the connection on which the fewest wait.</summary>
    internal const int ConnectionsMax = 8;

    private readonly Lock _growing = new();

    /// <summary>Never changed in place.</summary>
    private Connection[] _connections = [new Connection(open())];

    private object? _openedWith = credentials?.Invoke();

    /// <summary>Those of the credentials before: a call may still be on its way to one.</summary>
    private Connection[] _former = [];

    private bool _disposed;

    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken) => Choose().SendAsync(request, observer, cancellationToken);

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

    private Connection Choose()
    {
        if (credentials is not null && credentials() != Volatile.Read(ref _openedWith)) OpenAnew();
        var connections = Volatile.Read(ref _connections);
        foreach (var connection in connections)
            if (connection.Waiting < CallsPerConnection) return connection;
        return TryGrow(connections.Length) ?? connections.MinBy(static connection => connection.Waiting)!;
    }

    /// <summary>Calls that are under way stay where they are.</summary>
    private void OpenAnew()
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
    /// Another connection, or the one that another thread has just added; null when there may be no more.
    /// </summary>
    private Connection? TryGrow(int seen)
    {
        if (seen >= ConnectionsMax) return null;
        lock (_growing)
        {
            if (_disposed) return null;
            if (_connections.Length == seen)
                Volatile.Write(ref _connections, [.. _connections, new Connection(open())]);
            return _connections[^1];
        }
    }

    /// <summary>A handler that keeps to one connection as long as the server has streams for it.</summary>
    private sealed class Connection(HttpMessageHandler handler) : IDisposable
    {
        private readonly HttpMessageInvoker _http = new(handler);
        private int _waiting;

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
