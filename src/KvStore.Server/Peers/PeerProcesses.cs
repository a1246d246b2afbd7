using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Server.Peers;

/// <summary>
/// Admits one process per node at a time. An open connection does not prove that its process is alive, because a power
/// cut leaves half-open connections and a proxy may deliver old frames late. Therefore a second process is refused only
/// if the first one answers a probe that was sent after the second one appeared. Otherwise the second process is a
/// restart and replaces the first. Thread-safe.
/// </summary>
internal sealed class PeerProcesses
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(100);

    private readonly object _lock = new();
    /// <summary>Guarded by the lock. A node is listed while its process has a connection to this node.</summary>
    private readonly Dictionary<NodeId, Process> _admitted = [];
    private long _duplicates;

    /// <summary>The number of connections that were refused because they came from a duplicate process.</summary>
    public long Duplicates => Volatile.Read(ref _duplicates);

    /// <summary>
    /// Registers an incoming connection, or returns why it is refused. If another process of the node is connected, the
    /// call blocks until that process answers or disconnects, or for <paramref name="timeLimit"/>.
    /// </summary>
    public string? Admit(Hello hello, Socket connection, TimeSpan timeLimit, Action<NodeId, PeerFrame> send)
    {
        var node = new NodeId(hello.NodeId);
        var probe = (ulong)Ambient.Random.NextInt64(1, long.MaxValue);
        // Count probes instead of measuring elapsed time, so that a pause of this process does not use up the timeout.
        for (var probesLeft = (int)(timeLimit / ProbeInterval); ; probesLeft--)
        {
            Process? first;
            lock (_lock)
            {
                // A process with a different incarnation (data directory id) is not a duplicate, because it passes the
                // earlier checks only if it has replaced the node.
                if (!_admitted.TryGetValue(node, out first) || first.Id == hello.ProcessId || probesLeft <= 0
                    || first.Incarnation != hello.Incarnation)
                {
                    Register(node, hello, connection);
                    return null;
                }
                first.OpenProbes.Add(probe);
            }
            send(node, new PeerFrame { Probe = probe });
            if (!AwaitAnswer(node, first, probe)) continue;
            Interlocked.Increment(ref _duplicates);
            return $"another process is already running as node {node}"
                + (first.Address.Length > 0 ? $" at {first.Address}" : "");
        }
    }

    /// <summary>Blocks until some process of the node is admitted, for at most <paramref name="limit"/>.</summary>
    public void AwaitAny(NodeId node, TimeSpan limit)
    {
        lock (_lock)
        {
            for (var waits = (int)(limit / ProbeInterval); waits > 0 && !_admitted.ContainsKey(node); waits--)
                Monitor.Wait(_lock, ProbeInterval);
        }
    }

    /// <summary>Records the answer to a probe on an admitted connection.</summary>
    public void Answered(Hello hello, ulong probe)
    {
        var node = new NodeId(hello.NodeId);
        lock (_lock)
        {
            if (_admitted.TryGetValue(node, out var process) && process.Id == hello.ProcessId
                && process.OpenProbes.Remove(probe))
                Monitor.PulseAll(_lock);
        }
    }

    /// <summary>Whether a process other than the given one is admitted for the node.</summary>
    public bool HasOther(NodeId node, ulong process)
    {
        lock (_lock) return _admitted.TryGetValue(node, out var admitted) && admitted.Id != process;
    }

    /// <summary>Unregisters a connection that has closed.</summary>
    public void Closed(NodeId node, Socket connection)
    {
        lock (_lock)
        {
            if (!_admitted.TryGetValue(node, out var process) || !process.Connections.Remove(connection)
                || process.Connections.Count > 0)
                return;
            _admitted.Remove(node);
            Monitor.PulseAll(_lock);
        }
    }

    private bool AwaitAnswer(NodeId node, Process first, ulong probe)
    {
        lock (_lock)
        {
            if (first.OpenProbes.Contains(probe) && _admitted.GetValueOrDefault(node) == first)
                Monitor.Wait(_lock, ProbeInterval);
            return !first.OpenProbes.Contains(probe);
        }
    }

    private void Register(NodeId node, Hello hello, Socket connection)
    {
        if (!_admitted.TryGetValue(node, out var process) || process.Id != hello.ProcessId)
        {
            foreach (var replaced in process?.Connections ?? []) replaced.Dispose();
            _admitted[node] = process = new Process(hello.ProcessId, hello.Incarnation, hello.PeerAddress);
            Monitor.PulseAll(_lock);
        }
        process.Connections.Add(connection);
    }

    private sealed class Process(ulong id, ByteString incarnation, string address)
    {
        public ulong Id => id;
        public ByteString Incarnation => incarnation;
        public string Address => address;
        public HashSet<Socket> Connections { get; } = [];
        /// <summary>The probes that were sent to this process and are unanswered.</summary>
        public HashSet<ulong> OpenProbes { get; } = [];
    }
}
