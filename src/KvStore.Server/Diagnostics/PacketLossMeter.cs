using System.Net.Sockets;
using KvStore.Server.Platform;

namespace KvStore.Server.Diagnostics;

/// <summary>Counts the retransmissions on the connections to one peer during the last 30 readings.</summary>
internal sealed class PacketLossMeter
{
    private const int ReadingsKept = 30;

    private readonly Queue<(int Sent, int Lost)> _changes = new();
    private (Socket? Connection, uint Sent, uint Lost) _last;

    public uint Sent => (uint)_changes.Sum(change => (long)change.Sent);

    public uint Lost => (uint)Math.Max(0, _changes.Sum(change => (long)change.Lost));

    public uint LossyReadings => (uint)_changes.Count(change => change.Lost > 0);

    /// <param name="connection">The direct connection to the peer, or null if there is none.</param>
    public void Record(Socket? connection)
    {
        if (_changes.Count == ReadingsKept) _changes.Dequeue();
        var counts = connection is null ? null : TcpSegmentCounts.TryRead(connection);
        // The kernel's counters wrap around, and start again with each connection.
        _changes.Enqueue(counts is var (sent, lost) && connection == _last.Connection
            ? unchecked(((int)(sent - _last.Sent), (int)(lost - _last.Lost))) : default);
        _last = counts is { } now ? (connection, now.Sent, now.Lost) : default;
    }
}
