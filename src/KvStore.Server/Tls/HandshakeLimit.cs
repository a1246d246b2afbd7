using System.IO.Pipelines;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Tls;

/// <summary>
/// Limits the TLS handshakes of a port in two ways. Only a few compute at a time, so that a wave of new connections
/// leaves CPU time for requests. The others queue, and none is refused, because its client would start again. A
/// handshake that waits for its client is not among those few, so idle connections delay nobody. If too many wait for
/// their clients, the one that has waited longest is closed, so they cannot fill the port either. Thread-safe.
/// </summary>
/// <param name="port">The name of the port's setting, for the log.</param>
/// <param name="computingMax">The number of handshakes that may compute at a time.</param>
/// <param name="idleMax">The number of handshakes that may wait for their clients.</param>
/// <param name="logger">Receives a warning when connections are closed.</param>
internal sealed class HandshakeLimit(string port, int computingMax, int idleMax, ILogger logger)
{
    private readonly SemaphoreSlim _turns = new(computingMax);
    private readonly Lock _lock = new();
    /// <summary>The actions that close the idle connections, with the oldest first. Guarded by _lock.</summary>
    private readonly LinkedList<Action> _idle = [];

    /// <param name="transport">The connection's unencrypted side.</param>
    /// <param name="abort">Closes the connection. It is called on any thread.</param>
    public Handshake Begin(IDuplexPipe transport, Action abort) => new(this, transport, abort);

    public Task TakeTurnAsync(CancellationToken cancellationToken) => _turns.WaitAsync(cancellationToken);

    public void ReturnTurn() => _turns.Release();

    /// <summary>Counts a connection as idle until its read completes.</summary>
    public async ValueTask<ReadResult> AwaitClientAsync(ValueTask<ReadResult> reading, Action abort)
    {
        if (reading.IsCompleted) return await reading.ConfigureAwait(false);
        LinkedListNode<Action> entry;
        Action? abortOldest = null;
        lock (_lock)
        {
            entry = _idle.AddLast(abort);
            if (_idle.Count > idleMax)
            {
                abortOldest = _idle.First!.Value;
                _idle.RemoveFirst();
            }
        }

        try
        {
            if (abortOldest is not null)
            {
                TlsLog.IdleHandshakeClosed(logger, port, idleMax);
                abortOldest();
            }

            return await reading.ConfigureAwait(false);
        }
        finally
        {
            lock (_lock) entry.List?.Remove(entry);
        }
    }
}
