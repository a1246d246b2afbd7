using System.Globalization;
using System.Threading.Channels;
using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Watching;

/// <summary>
/// One gRPC watch stream to a node, shared by all watches of this client that the node serves. Reading the stream never
/// waits for a watch's consumer.
/// </summary>
internal sealed class NodeWatchStream
{
    private readonly NodeConnection _connection;
    private readonly Dispatcher _dispatcher;
    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    // An unbounded channel would allocate a segment of its queue in advance, and each HTTP watch has its own stream.
    private readonly Channel<WatchRequest> _requests = Channel.CreateBounded<WatchRequest>(int.MaxValue);
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, IWatchListener> _listeners = [];
    private ulong _lastId;
    private long _heardAt;
    private bool _isClosed;

    public NodeWatchStream(NodeConnection connection, Dispatcher dispatcher, ulong? relayedGroup)
    {
        _connection = connection;
        _dispatcher = dispatcher;
        _heardAt = dispatcher.Now;
        var headers = relayedGroup is { } group
            ? new Metadata { { CallHeaders.WatchGroup, group.ToString(CultureInfo.InvariantCulture) } } : null;
        _call = new Protocol.V1.Watch.WatchClient(connection.Invoker).Watch(headers);
    }

    /// <summary>The timestamp of the last response, or of the stream's creation.</summary>
    public long HeardAt => Volatile.Read(ref _heardAt);

    public void Start()
    {
        _ = SendAsync();
        _ = ReceiveAsync();
    }

    /// <summary>
    /// Starts a watch and returns the id assigned to it. Returns 0 if the stream is closed, in which case the caller
    /// must open a new stream.
    /// </summary>
    public ulong Add(WatchCreate create, IWatchListener listener)
    {
        lock (_gate)
        {
            if (_isClosed) return 0;
            create.WatchId = ++_lastId;
            _listeners.Add(create.WatchId, listener);
            _requests.Writer.TryWrite(new WatchRequest { Create = create });
            return create.WatchId;
        }
    }

    /// <summary>
    /// Cancels a watch and removes its listener. The stream closes when its last listener is removed.
    /// </summary>
    public void Remove(ulong id)
    {
        lock (_gate)
        {
            if (_isClosed || !_listeners.Remove(id)) return;
            _requests.Writer.TryWrite(new WatchRequest { Cancel = new WatchCancel { WatchId = id } });
            if (_listeners.Count > 0) return;
            _isClosed = true;
            _requests.Writer.TryComplete();
        }
    }

    public void Close() => End(Dispatcher.Disposed);

    private async Task SendAsync()
    {
        try
        {
            await foreach (var request in _requests.Reader.ReadAllAsync().ConfigureAwait(false))
                await _call.RequestStream.WriteAsync(request).ConfigureAwait(false);
            await _call.RequestStream.CompleteAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Any write error makes the stream unusable, so it is closed and its watches receive the error.
            End(FailureReader.Read(e, _connection.Address).OfSharedStream());
        }
    }

    private async Task ReceiveAsync()
    {
        try
        {
            while (await _call.ResponseStream.MoveNext(CancellationToken.None).ConfigureAwait(false))
            {
                _connection.Works();
                Volatile.Write(ref _heardAt, _dispatcher.Now);
                foreach (var update in _call.ResponseStream.Current.Updates) Hand(update);
            }
            End(new Failure(ErrorCode.Unavailable, $"{_connection.Address}: the node closed the watch stream"));
        }
        catch (Exception e)
        {
            // Any read error closes the stream, so that no watch keeps waiting for updates.
            End(FailureReader.Read(e, _connection.Address).OfSharedStream());
        }
    }

    private void Hand(WatchUpdate update)
    {
        IWatchListener? listener;
        lock (_gate) listener = _listeners.GetValueOrDefault(update.WatchId);
        listener?.Updated(update);
    }

    /// <summary>Closes the stream, and reports the failure to its watches.</summary>
    public void End(Failure failure)
    {
        IWatchListener[] left;
        lock (_gate)
        {
            var wasClosed = _isClosed;
            _isClosed = true;
            left = [.. _listeners.Values];
            _listeners.Clear();
            _requests.Writer.TryComplete();
            if (!wasClosed && failure.Code == ErrorCode.Unavailable && failure != Dispatcher.Disposed)
                _connection.Rest(failure, _dispatcher.Now);
        }
        _call.Dispose();
        foreach (var listener in left) listener.Lost(failure);
    }
}
