using System.Net;
using System.Net.Sockets;
using KvStore.Protocol;
using KvStore.Server.Peers;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Regions;

/// <summary>
/// Simulates the distance between regions on one machine. The relay accepts connections at the node's advertised
/// addresses and forwards them to its listen addresses. Connections from another region
/// (see <see cref="SimulatedRegions"/>) are delayed by half a round trip in each direction. The relay is part of the
/// node's process, so it starts, pauses and dies with the node.
/// </summary>
internal sealed class RegionRelay(string region, TimeSpan roundTrip, TimeSpan jitter, ILogger logger) : IDisposable
{
    private static readonly TimeSpan AcceptPause = TimeSpan.FromMilliseconds(100);
    private readonly CancellationTokenSource _stop = new();
    private readonly PreciseTimer _clock = new();
    private readonly List<Socket> _listeners = [];

    /// <summary>The address from which this node connects to other nodes.</summary>
    public IPAddress? Source { get; } = SimulatedRegions.SourceOf(region);

    /// <summary>Starts to accept connections on a bound socket, which the relay then owns.</summary>
    public void Forward(Socket listener, IPEndPoint target)
    {
        _listeners.Add(listener);
        listener.Listen();
        _ = AcceptAsync(listener, target, _stop.Token);
    }

    /// <summary>Stops accepting, and waits until the node's last responses have been delivered.</summary>
    public Task DrainAsync()
    {
        foreach (var listener in _listeners) listener.Dispose();
        return Ambient.Delay(roundTrip + jitter);
    }

    public void Dispose()
    {
        _stop.Cancel();
        foreach (var listener in _listeners) listener.Dispose();
        _clock.Dispose();
    }

    private async Task AcceptAsync(Socket listener, IPEndPoint target, CancellationToken stop)
    {
        while (!listener.SafeHandle.IsClosed)
        {
            try
            {
                _ = RelayAsync(await listener.AcceptAsync(stop).ConfigureAwait(false), target, stop);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException
                or SocketException { SocketErrorCode: SocketError.OperationAborted })
            {
                return;
            }
            catch (SocketException e)
            {
                PeerLogMessages.AcceptFailed(logger, e.Message);
                // Pause, because an immediate retry would also fail if the process is out of file descriptors.
                await Ambient.Delay(AcceptPause, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }

    private async Task RelayAsync(Socket accepted, IPEndPoint target, CancellationToken stop)
    {
        using var caller = accepted;
        try
        {
            using var node = new Socket(target.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
            caller.NoDelay = true;
            var source = ((IPEndPoint)caller.RemoteEndPoint!).Address;
            Func<TimeSpan> delay = SimulatedRegions.IsSource(source) && !source.Equals(Source)
                ? () => (roundTrip + (jitter * Ambient.Random.NextDouble())) / 2 : static () => TimeSpan.Zero;
            await node.ConnectAsync(target, stop).ConfigureAwait(false);
            await Task.WhenAll(new DelayLine(caller, node, _clock, delay).RunAsync(stop),
                new DelayLine(node, caller, _clock, delay).RunAsync(stop)).ConfigureAwait(false);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // The node is stopping, which the caller learns from its closed connection.
        }
    }
}
