using System.IO.Pipelines;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Tls;

/// <summary>
/// Limits the TLS handshakes of a port in two ways. First, only a few handshakes use the CPU at a time, so that a wave
/// of new connections leaves CPU time for requests. The others are queued rather than refused, because a refused client
/// would reconnect. A handshake that waits for its client holds no slot, so idle connections delay nobody. Second, if
/// too many handshakes wait for their clients, the oldest is closed, so that they cannot fill the port. Thread-safe.
/// </summary>
/// <param name="port">The name of the port's setting, for the log.</param>
/// <param name="computingMax">The number of handshakes that may compute at a time.</param>
/// <param name="idleMax">The number of handshakes that may wait for their clients.</param>
/// <param name="logger">Receives a warning when connections are closed.</param>
internal sealed class HandshakeLimit(string port, int computingMax, int idleMax, ILogger logger)
{
    private readonly SemaphoreSlim _slots = new(computingMax);
    private readonly Lock _lock = new();
    /// <summary>The actions that close the idle connections, with the oldest first. Guarded by _lock.</summary>
    private readonly LinkedList<Action> _idle = [];

    /// <param name="transport">The connection's unencrypted side.</param>
    /// <param name="abort">Closes the connection. It may be called on any thread.</param>
    public ThrottledHandshakePipe Begin(IDuplexPipe transport, Action abort) => new(this, transport, abort);

    public Task AcquireSlotAsync(CancellationToken cancellationToken) => _slots.WaitAsync(cancellationToken);

    public void ReleaseSlot() => _slots.Release();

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
                TlsLogMessages.IdleHandshakeClosed(logger, port, idleMax);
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
