using System.Diagnostics;
using KvStore.Server;
using KvStore.Server.Configuration;
using Microsoft.Extensions.Logging;

namespace KvStore.Testing;

/// <summary>
/// A node of a <see cref="KvTestCluster"/>. It keeps its ports and its data while it is down. Thread-safe.
/// </summary>
public sealed class KvTestNode
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly ILoggerFactory _loggers;
    private readonly TimeSpan _timeout;
    /// <summary>Serializes starts and stops.</summary>
    private readonly SemaphoreSlim _gate = new(1, 1);
    private volatile KvStoreServer? _server;
    private bool _disposed;

    internal KvTestNode(KvStoreServerOptions options, ILoggerFactory loggers, TimeSpan timeout) =>
        (Options, _loggers, _timeout) = (options, loggers, timeout);

    /// <summary>The node's id, starting at 1.</summary>
    public ulong Id => Options.NodeId;

    /// <summary>The URL at which clients reach the node, such as <c>http://127.0.0.1:20001</c>.</summary>
    public string Endpoint => $"{(Options.Tls == TlsMode.Required ? "https" : "http")}://{Options.ClientAddress}";

    /// <summary>The node's settings, which include its data directory and its address for metrics.</summary>
    public KvStoreServerOptions Options { get; }

    /// <summary>Whether the node has been started and has neither been stopped nor failed.</summary>
    public bool IsRunning => _server is { Ended.IsCompleted: false };

    /// <summary>
    /// Stops the node abruptly. It does not transfer leadership or finish the requests in flight, so clients and other
    /// nodes experience a crash. The call does nothing if the node is down.
    /// </summary>
    public Task KillAsync() => ExclusivelyAsync(CloseAsync, CancellationToken.None);

    /// <summary>
    /// Stops the node gracefully, after it has transferred leadership and finished the requests in flight. The call
    /// does nothing if the node is down.
    /// </summary>
    public Task StopAsync(CancellationToken cancellationToken = default) => ExclusivelyAsync(async () =>
    {
        try
        {
            if (_server is { } server) await server.StopAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            await CloseAsync().ConfigureAwait(false);
        }
    }, cancellationToken);

    /// <summary>
    /// Starts the node again with its data and ports, and waits until it is ready. A running node is killed first.
    /// A node is ready only with a quorum, so restart several nodes concurrently if a majority is down.
    /// </summary>
    /// <exception cref="TimeoutException">The node was not ready within <see cref="KvTestClusterOptions.Timeout"/>. It
    /// keeps running.</exception>
    /// <exception cref="InvalidOperationException">The node failed or was stopped before it was ready.</exception>
    /// <exception cref="ObjectDisposedException">The cluster has been disposed.</exception>
    public async Task RestartAsync(CancellationToken cancellationToken = default)
    {
        await StartAsync(cancellationToken).ConfigureAwait(false);
        await WaitUntilReadyAsync(cancellationToken).ConfigureAwait(false);
    }

    internal Task StartAsync(CancellationToken cancellationToken) => ExclusivelyAsync(async () =>
    {
        ObjectDisposedException.ThrowIf(_disposed, typeof(KvTestCluster));
        await CloseAsync().ConfigureAwait(false);
        var server = _server = new KvStoreServer(Options, _loggers);
        try
        {
            await server.StartAsync(cancellationToken).ConfigureAwait(false);
        }
        catch
        {
            await CloseAsync().ConfigureAwait(false);
            throw;
        }
    }, cancellationToken);

    internal async Task WaitUntilReadyAsync(CancellationToken cancellationToken)
    {
        var started = Stopwatch.GetTimestamp();
        while (true)
        {
            var server = _server ?? throw new InvalidOperationException($"Node {Id} was stopped before it was ready.");
            if (server.Ended.IsCompleted && await server.Ended.ConfigureAwait(false) is { } failure)
                throw new InvalidOperationException($"Node {Id} failed: {failure.Message}", failure);
            if (server.NotReadyReason is not { } reason) return;
            if (Stopwatch.GetElapsedTime(started) > _timeout)
                throw new TimeoutException($"Node {Id} was not ready within {_timeout.TotalSeconds} s: {reason}");
            await Task.Delay(PollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Kills the node and refuses further starts.</summary>
    internal Task DisposeAsync() => ExclusivelyAsync(() =>
    {
        _disposed = true;
        return CloseAsync();
    }, CancellationToken.None);

    private async Task CloseAsync()
    {
        if (_server is not { } server) return;
        _server = null;
        await server.DisposeAsync().ConfigureAwait(false);
    }

    private async Task ExclusivelyAsync(Func<Task> action, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await action().ConfigureAwait(false);
        }
        finally
        {
            _gate.Release();
        }
    }
}
