using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Requests;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Server.Watches;

/// <summary>
/// The watches of one stream. One loop reads requests. Another loop takes updates from the watches in round-robin order
/// and packs them into messages. If the client reads slowly, the writing loop waits, the watches' queues fill up and
/// those watches fall behind, without delaying other streams.
/// </summary>
internal sealed class WatchStream(WatchPath watchPath, RangeResolver ranges, IServerStreamWriter<WatchResponse> writer,
    TimeSpan bookmarkInterval, WatchAccess? access, RequestContext context)
{
    public const int WatchesMax = 10_000;
    private const int UpdatesPerMessageMax = 1024;
    /// <summary>
    /// The maximum number of queued replies to the client's requests, such as confirmations of new watches. Only a
    /// client that keeps sending requests without reading the replies reaches it.
    /// </summary>
    private const int AnswersMax = 4 * WatchesMax;
    private readonly Lock _lock = new();
    // Guarded by _lock.
    private readonly Dictionary<ulong, StreamWatch> _watches = [];
    private readonly Queue<WatchUpdate> _answers = [];
    private readonly Queue<StreamWatch> _ready = [];
    private bool _isSignalled;
    private readonly SemaphoreSlim _signal = new(0);

    /// <summary>Whether the stream is cancelled with a <see cref="Failure"/> when its replica cannot serve.</summary>
    public bool MayBeRelayed { get; init; }

    /// <summary>The status for the client, if the stream has cancelled itself.</summary>
    public NodeException? Failure { get; private set; }

    /// <summary>
    /// Runs until the client half-closes or disconnects, or until <paramref name="ended"/> is cancelled.
    /// </summary>
    public async Task RunAsync(IAsyncStreamReader<WatchRequest> requests, CancellationTokenSource ended)
    {
        using var registration = access?.Register(EndRevoked, error => Fail(error, ended));
        var writing = WriteAsync(ended);
        try
        {
            while (await requests.MoveNext(ended.Token).ConfigureAwait(false)) Handle(requests.Current, ended.Token);
        }
        finally
        {
            StreamWatch[] left;
            lock (_lock)
            {
                left = [.. _watches.Values];
                _watches.Clear();
            }
            foreach (var watch in left) Cancel(watch);
            await ended.CancelAsync().ConfigureAwait(false);
            await writing.ConfigureAwait(false);
        }
    }

    /// <summary>Called on the node's watch worker when a watch has updates to deliver.</summary>
    public void OnBatchAvailable(StreamWatch watch)
    {
        lock (_lock)
        {
            // Updates must wait until the watch's creation has been confirmed.
            if (watch.IsReady || watch.Watch is null) return;
            watch.IsReady = true;
            _ready.Enqueue(watch);
            Signal();
        }
    }

    private void Handle(WatchRequest request, CancellationToken cancellationToken)
    {
        switch (request.RequestCase)
        {
            case WatchRequest.RequestOneofCase.Create:
                Create(request.Create, cancellationToken);
                break;
            case WatchRequest.RequestOneofCase.Cancel when Take(request.Cancel.WatchId) is { } watch:
                Cancel(watch);
                Answer(WatchUpdates.Ended(watch.Id, null));
                break;
            case WatchRequest.RequestOneofCase.Progress:
                foreach (var watch in Find(request.Progress.WatchId))
                    _ = RequestProgressAsync(watch, cancellationToken);
                break;
        }
    }

    private void Create(WatchCreate create, CancellationToken cancellationToken)
    {
        var watch = new StreamWatch(this, create.WatchId);
        lock (_lock)
        {
            if (create.WatchId == 0 || _watches.ContainsKey(create.WatchId))
                throw NodeException.Invalid(create.WatchId == 0
                    ? "watch_id: 0 is reserved; choose another number"
                    : $"watch_id: {create.WatchId} is already in use on this stream");
            if (_answers.Count >= AnswersMax)
                throw new NodeException(NodeErrorCode.ResourceExhausted,
                    $"the client has not read {AnswersMax} responses of this stream; read them first");
            if (_watches.Count >= WatchesMax)
            {
                _answers.Enqueue(
                    WatchUpdates.Ended(create.WatchId,
                        new NodeError(NodeErrorCode.ResourceExhausted,
                            $"the stream has reached its limit of {WatchesMax} watches; open another stream")));
                Signal();
                return;
            }
            _watches.Add(create.WatchId, watch);
        }
        _ = BeginAsync(watch, create, cancellationToken);
    }

    private async Task BeginAsync(StreamWatch watch, WatchCreate create, CancellationToken cancellationToken)
    {
        try
        {
            var begun = await OpenAsync(watch, create, cancellationToken).ConfigureAwait(false);
            bool isCancelled;
            lock (_lock)
            {
                (watch.Watch, watch.Range) = (begun, begun.Range);
                isCancelled = watch.IsCancelled;
                if (!isCancelled)
                {
                    _answers.Enqueue(WatchUpdates.Created(watch, bookmarkInterval));
                    watch.IsReady = true;
                    _ready.Enqueue(watch);
                    Signal();
                }
            }
            if (isCancelled) begun.Cancel();
        }
        catch (NodeException refused)
        {
            End(watch, refused.Error);
        }
        catch (OperationCanceledException)
        {
            // The stream has closed, so no response can be sent.
            Take(watch);
        }
        catch (Exception unexpected)
        {
            End(watch, NodeError.Unexpected(unexpected, outcomeUnknown: false));
        }
    }

    private async Task<Node.Watches.Watch> OpenAsync(StreamWatch watch, WatchCreate create,
        CancellationToken cancellationToken)
    {
        try
        {
            return await AttemptAsync().ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.NeedsConfirmedMap)
        {
            return await ranges.RepeatConfirmedAsync(e.Error, context, AttemptAsync).ConfigureAwait(false);
        }

        async Task<Node.Watches.Watch> AttemptAsync()
        {
            var query = Query(create);
            if (access is not null)
            {
                var request = await access.AdmitAsync(query, cancellationToken).ConfigureAwait(false);
                lock (_lock) watch.AccessRequest = request;
                // Check the permission again. The user table may have changed since the watch was authorized, and the
                // periodic check may have skipped this watch.
                EndIfRevoked(watch);
                if (create.Route is not null) access.RequireWithinRoute(query);
            }
            // This check follows the authorization, because its error reveals the range of the start key.
            if (create.Route is null) RequireEndInRange(query);
            return await watchPath.OpenAsync(query, watch, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Requests a bookmark. If the replica cannot determine the current revision, the watch is cancelled, so that the
    /// client moves to another replica.
    /// </summary>
    private async Task RequestProgressAsync(StreamWatch watch, CancellationToken cancellationToken)
    {
        try
        {
            await watchPath.RequestProgressAsync(watch.Watch!, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The stream has ended.
            Take(watch);
        }
        catch (Exception e)
        {
            End(watch, (e as NodeException)?.Error ?? NodeError.Unexpected(e, outcomeUnknown: false));
        }
    }

    private void End(StreamWatch watch, NodeError error)
    {
        error = context.Report(access?.Disclose(error) ?? error);
        Cancel(watch);
        if (Take(watch)) Answer(WatchUpdates.Ended(watch.Id, error));
    }

    private void Fail(NodeError error, CancellationTokenSource ended)
    {
        Failure = new NodeException(error);
        _ = ended.CancelAsync();
    }

    private void EndRevoked()
    {
        StreamWatch[] admitted;
        lock (_lock) admitted = [.. _watches.Values.Where(watch => watch.AccessRequest is not null)];
        foreach (var watch in admitted) EndIfRevoked(watch);
    }

    private void EndIfRevoked(StreamWatch watch)
    {
        if (access!.Recheck(watch.AccessRequest!) is { } refusal) End(watch, refusal);
    }

    /// <summary>
    /// Removes the watch, or returns false if it was already removed. Its id may have been reused by another watch,
    /// which must stay in the table, because only watches in the table are rechecked and cancelled.
    /// </summary>
    private bool Take(StreamWatch watch)
    {
        lock (_lock) return _watches.GetValueOrDefault(watch.Id) == watch && _watches.Remove(watch.Id);
    }

    private StreamWatch? Take(ulong id)
    {
        lock (_lock) return _watches.Remove(id, out var watch) ? watch : null;
    }

    /// <summary>Returns the opened watch with this id, or all opened watches if the id is 0.</summary>
    private List<StreamWatch> Find(ulong id)
    {
        lock (_lock) return [.. _watches.Values.Where(watch => watch.Watch is not null && (id == 0 || watch.Id == id))];
    }

    private void Cancel(StreamWatch watch)
    {
        lock (_lock) watch.IsCancelled = true;
        watch.Watch?.Cancel();
    }

    private void Answer(WatchUpdate update)
    {
        lock (_lock)
        {
            _answers.Enqueue(update);
            Signal();
        }
    }

    private void Signal()
    {
        if (_isSignalled) return;
        _isSignalled = true;
        _signal.Release();
    }

    private async Task WriteAsync(CancellationTokenSource ended)
    {
        try
        {
            while (true)
            {
                await _signal.WaitAsync(ended.Token).ConfigureAwait(false);
                lock (_lock) _isSignalled = false;
                // If Fill returns null because an answer was just queued, that answer's signal starts the next round.
                while (Fill() is { } response)
                {
                    await writer.WriteAsync(response).ConfigureAwait(false);
                    if (MayBeRelayed && WatchRelay.FailureOf(response) is { } failure) throw Failure = failure;
                }
            }
        }
        catch (Exception e) when (Errors.EndsCall(e) || e is IOException
            or InvalidOperationException or ObjectDisposedException)
        {
            // The client has disconnected or the stream has closed. The client can resume its watches on any node.
            await ended.CancelAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            Fail(NodeError.Unexpected(e, outcomeUnknown: false), ended);
        }
    }

    /// <summary>Builds the next message, or returns null if there is nothing to send.</summary>
    private WatchResponse? Fill()
    {
        var response = new WatchResponse();
        lock (_lock)
            while (response.Updates.Count < UpdatesPerMessageMax && _answers.TryDequeue(out var answer))
                response.Updates.Add(answer);
        var bytes = 0;
        while (response.Updates.Count < UpdatesPerMessageMax && bytes < WatchUpdates.EventsBytesMax
            && NextReady() is { } watch)
        {
            if (watch.Piece is null && watch.Watch!.TryTake(out var piece)) watch.Piece = piece;
            if (watch.Piece is null) continue;
            try
            {
                bytes += AddNext(response, watch);
            }
            catch (Exception e)
            {
                End(watch, NodeError.Unexpected(e, outcomeUnknown: false));
            }
        }
        return response.Updates.Count == 0 ? null : response;
    }

    private int AddNext(WatchResponse response, StreamWatch watch)
    {
        var update = WatchUpdates.Next(watch, out var bytes, access);
        lock (_lock)
        {
            if (watch.IsCancelled) return 0;
            if (update.Ended is not null) _watches.Remove(watch.Id);
            else if (!watch.IsReady)
            {
                // The watch may have more updates. It goes to the end of the queue, so that other watches do not
                // starve.
                watch.IsReady = true;
                _ready.Enqueue(watch);
            }
        }
        response.Updates.Add(update);
        return bytes;
    }

    private StreamWatch? NextReady()
    {
        lock (_lock)
        {
            // A watch's confirmation must precede its updates, so a newly queued answer starts the next message.
            if (_answers.Count > 0 || !_ready.TryDequeue(out var watch)) return null;
            watch.IsReady = false;
            return watch;
        }
    }

    private WatchQuery Query(WatchCreate create)
    {
        if (!create.Key.IsEmpty && !(create.Start.IsEmpty && create.End.IsEmpty))
            throw NodeException.Invalid("key: cannot be combined with start or end");
        var first = create.Key.IsEmpty ? create.Start : create.Key;
        var range = create.Route is { } route
            ? ranges.Find(route.RangeId, route.Epoch) : ranges.Resolve(create.Keyspace, first.Span, null);
        Check("key", create.Key, range.IsEtcd);
        Check("start", create.Start, range.IsEtcd);
        Check("end", create.End, range.IsEtcd);
        var start = create.Route is not null && first.IsEmpty ? range.Start : first.Memory;
        var end = create.Key.IsEmpty ? create.End.Memory : (byte[])[.. create.Key.Span, 0];
        var kinds = (create.NoPuts ? WatchKinds.None : WatchKinds.Puts)
            | (create.NoDeletes ? WatchKinds.None : WatchKinds.Deletes);
        return new WatchQuery(new RangeRoute(range.Id, range.Epoch), start, end,
            create.FromRevision == 0 ? null : new Revision(create.FromRevision), kinds,
            create.Previous ? PreviousValueMode.Included : PreviousValueMode.Omitted)
        {
            AllowsFuture = create.AllowFuture, AllowsNoEvents = create.AllowNoEvents,
        };
    }

    private void RequireEndInRange(WatchQuery query)
    {
        var range = ranges.Find(query.Route.Range.Value, query.Route.Epoch);
        if (query.End.IsEmpty && !range.End.IsEmpty)
            throw NodeException.Invalid(
                $"end: the interval crosses the boundary of range {range.Id}; create one watch per range, as listed by "
                + "Cluster.GetMap");
    }

    private static void Check(string name, ByteString key, bool isEtcd)
    {
        var limit = RequestLimits.LongestKeyRead(isEtcd);
        if (key.Length > limit + 1) throw NodeException.Invalid($"{name}: {key.Length} bytes; the limit is {limit}");
    }
}
