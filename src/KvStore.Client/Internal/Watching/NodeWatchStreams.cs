using KvStore.Client.Internal.Transport;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Watching;

/// <summary>The watch streams to one node, which are opened on demand. Thread-safe.</summary>
internal sealed class NodeWatchStreams(NodeConnection connection, Dispatcher dispatcher)
{
    private readonly Lock _gate = new();
    /// <summary>
    /// The open streams. The direct stream has the key 0, and a relayed stream has the id of its data group as its key.
    /// </summary>
    private readonly Dictionary<ulong, NodeWatchStream> _lines = [];
    private bool _isClosed;

    /// <summary>Starts a watch on the current stream, or on a new stream if none is open.</summary>
    public (NodeWatchStream Line, ulong Id) Add(WatchCreate create, IWatchListener listener, ulong? relayedGroup)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosed, typeof(KvClient));
            if (_lines.TryGetValue(relayedGroup ?? 0, out var open) && open.Add(create, listener) is var id and not 0)
                return (open, id);
            var line = _lines[relayedGroup ?? 0] = new NodeWatchStream(connection, dispatcher, relayedGroup);
            id = line.Add(create, listener);
            line.Start();
            return (line, id);
        }
    }

    public void Close()
    {
        NodeWatchStream[] lines;
        lock (_gate)
        {
            _isClosed = true;
            lines = [.. _lines.Values];
        }
        foreach (var line in lines) line.Close();
    }
}
