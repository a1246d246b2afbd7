using System.Collections.Concurrent;
using System.Threading.Channels;
using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Server.Guards;
using KvStore.Storage.Engine;

namespace KvStore.Server.Etcd.Watches;

/// <summary>
/// The watches of one etcd stream. One loop reads and prepares the requests in order. A second loop owns all state and
/// writes every response, so a confirmation precedes the watch's events and a cancellation follows them. When the
/// client reads slowly, the queues of its watches fill up and those watches fall behind, without delaying other
/// streams.
/// </summary>
/// <param name="access">Null if authorization is off.</param>
internal sealed class EtcdWatchStream(EtcdKeyspace keyspace, WatchRequests requests, EtcdHeaders headers,
    WatchAccess? access, IServerStreamWriter<WatchResponse> responses, int watchesMax)
{
    /// <summary>The watch id that is sent when a watch is refused, and in the response to a progress request.</summary>
    public const long NoWatch = -1;
    private const int StepsMax = 64;

    private readonly Channel<PreparedWatchRequest> _steps = Channel.CreateBounded<PreparedWatchRequest>(StepsMax);
    private readonly Channel<bool> _wakeUps =
        Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private readonly ConcurrentQueue<EtcdWatch> _ready = [];
    private readonly Dictionary<long, EtcdWatch> _watches = [];
    private readonly ProgressSequencer _sequencer = new();
    private long _nextId;
    private int _usersChanged;

    /// <summary>Runs until it is cancelled or fails. The client's half-close does not end the watches.</summary>
    public async Task RunAsync(IAsyncStreamReader<WatchRequest> stream, CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var registration = access?.Register(() =>
        {
            Volatile.Write(ref _usersChanged, 1);
            Wake();
        }, error => _wakeUps.Writer.TryComplete(new NodeException(error)));
        var reading = ReadAsync(stream, ended.Token);
        try
        {
            while (await _wakeUps.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
            {
                _wakeUps.Reader.TryRead(out _);
                await WriteAsync().ConfigureAwait(false);
            }
        }
        finally
        {
            await ended.CancelAsync().ConfigureAwait(false);
            await reading.ConfigureAwait(false);
            foreach (var watch in _watches.Values) watch.Cancel();
            while (_steps.Reader.TryRead(out var step)) (step as PreparedWatchRequest.Create)?.Watch.Cancel();
        }
    }

    private async Task ReadAsync(IAsyncStreamReader<WatchRequest> stream, CancellationToken cancellationToken)
    {
        try
        {
            // The loop waits for queue space first, so that an opened watch can always be enqueued.
            while (await _steps.Writer.WaitToWriteAsync(cancellationToken).ConfigureAwait(false)
                && await stream.MoveNext(cancellationToken).ConfigureAwait(false))
            {
                var step = await requests.PrepareAsync(stream.Current, OnBatchAvailable, cancellationToken)
                    .ConfigureAwait(false);
                if (step is not null && _steps.Writer.TryWrite(step)) Wake();
            }
        }
        catch (Exception e)
        {
            // The writing loop rethrows the exception.
            _wakeUps.Writer.TryComplete(e);
        }
    }

    private void OnBatchAvailable(EtcdWatch watch)
    {
        _ready.Enqueue(watch);
        Wake();
    }

    private void Wake() => _wakeUps.Writer.TryWrite(true);

    /// <summary>Handles at most one request, and one batch of each watch that is ready.</summary>
    private async ValueTask WriteAsync()
    {
        if (Interlocked.Exchange(ref _usersChanged, 0) == 1)
            foreach (var watch in _watches.Values.ToArray()) await EndIfWithdrawnAsync(watch).ConfigureAwait(false);
        if (!_sequencer.IsPending && _steps.Reader.TryRead(out var step)) await ApplyAsync(step).ConfigureAwait(false);
        for (var left = _ready.Count; left > 0 && _ready.TryDequeue(out var watch); left--)
            await DeliverAsync(watch).ConfigureAwait(false);
        if (_sequencer.TakeProgress() is { } progress)
        {
            await SendAsync(new WatchResponse { WatchId = NoWatch }, (long)progress.Value).ConfigureAwait(false);
            foreach (var watch in _watches.Values) OnBatchAvailable(watch);
        }
        if (!_sequencer.IsPending && _steps.Reader.Count > 0) Wake();
    }

    private async ValueTask ApplyAsync(PreparedWatchRequest step)
    {
        switch (step)
        {
            case PreparedWatchRequest.Create create:
                await CreateAsync(create.Watch, create.Compacted).ConfigureAwait(false);
                break;
            case PreparedWatchRequest.Refuse refusal:
                await RefuseAsync(refusal.Reason).ConfigureAwait(false);
                break;
            case PreparedWatchRequest.Cancel cancel when _watches.TryGetValue(cancel.Id, out var watch):
                Remove(watch);
                await SendAsync(new WatchResponse { WatchId = watch.Id, Canceled = true }).ConfigureAwait(false);
                break;
            case PreparedWatchRequest.Progress progress:
                _sequencer.RequestProgress(new Revision((ulong)progress.Newest));
                break;
        }
    }

    private async ValueTask CreateAsync(EtcdWatch watch, NodeError? compacted)
    {
        if (RefusalOf(watch.Request) is { } reason)
        {
            watch.Cancel();
            await RefuseAsync(reason).ConfigureAwait(false);
            return;
        }
        watch.Id = watch.Request.WatchId != 0 ? watch.Request.WatchId : NextId();
        _watches.Add(watch.Id, watch);
        // Report the revision at which the watch was opened. If the watch has no start revision, a reconnecting client
        // resumes it after the revision in this header.
        var header = watch.OpenedAt is { } revision ? headers.Of(keyspace, revision) : headers.Of(keyspace);
        if (watch.Sequenced is { } sequenced) _sequencer.Add(sequenced, new Revision((ulong)header.Revision));
        await responses.WriteAsync(new WatchResponse { Header = header, WatchId = watch.Id, Created = true })
            .ConfigureAwait(false);
        // Check the permission again, because the user table may have changed since the watch was authorized.
        await (compacted is null ? EndIfWithdrawnAsync(watch) : EndAsync(watch, compacted)).ConfigureAwait(false);
        OnBatchAvailable(watch);
    }

    private string? RefusalOf(WatchCreateRequest request) =>
        request.WatchId != 0 && _watches.ContainsKey(request.WatchId)
            ? "mvcc: duplicate watch ID provided on the WatchStream"
        : _watches.Count >= watchesMax
            ? WatchRequests.ReasonOf(new Status(StatusCode.ResourceExhausted,
                $"etcdserver: the stream has reached its limit of {watchesMax} watches"))
        : null;

    private long NextId()
    {
        while (_watches.ContainsKey(_nextId)) _nextId++;
        return _nextId++;
    }

    private async ValueTask DeliverAsync(EtcdWatch watch)
    {
        // Send nothing if the watch has not been confirmed yet, has been cancelled, or has no batch ready.
        if (_watches.GetValueOrDefault(watch.Id) != watch || _sequencer.Take(watch.Sequenced!) is not { } batch) return;
        if (batch.Error is { } error)
        {
            await EndAsync(watch, error).ConfigureAwait(false);
            return;
        }
        // As in etcd, the events of the compaction revision have no previous values.
        var previousFrom = !watch.Request.PrevKv ? long.MaxValue
            : requests.StartsAtCompaction(watch) ? watch.Request.StartRevision + 1 : 0;
        foreach (var (response, revision) in WatchEvents.Pack(batch, watch, previousFrom))
            await SendAsync(response, revision).ConfigureAwait(false);
        OnBatchAvailable(watch);
    }

    private ValueTask EndIfWithdrawnAsync(EtcdWatch watch) =>
        access?.Recheck(watch.Admission!) is { } refusal ? EndAsync(watch, refusal) : ValueTask.CompletedTask;

    /// <summary>
    /// Cancels a watch with an error. A transient error fails the whole stream instead, because clients never resume a
    /// cancelled watch.
    /// </summary>
    private async ValueTask EndAsync(EtcdWatch watch, NodeError error)
    {
        Remove(watch);
        var response = new WatchResponse { WatchId = watch.Id, Canceled = true };
        if (error.CompactRevision is { } compacted) response.CompactRevision = (long)compacted.Next.Value;
        else response.CancelReason = requests.ReasonOf(error) ?? throw new NodeException(error);
        // As in etcd, the cancellation of a compacted watch has no revision in its header.
        await SendAsync(response, response.CompactRevision > 0 ? 0 : null).ConfigureAwait(false);
    }

    private void Remove(EtcdWatch watch)
    {
        watch.Cancel();
        _watches.Remove(watch.Id);
        if (watch.Sequenced is { } sequenced) _sequencer.Remove(sequenced);
    }

    private Task RefuseAsync(string reason) =>
        SendAsync(new WatchResponse { WatchId = NoWatch, Created = true, Canceled = true, CancelReason = reason });

    private Task SendAsync(WatchResponse response, long? revision = null)
    {
        response.Header = revision is { } known ? headers.Of(keyspace, known) : headers.Of(keyspace);
        return responses.WriteAsync(response);
    }
}
