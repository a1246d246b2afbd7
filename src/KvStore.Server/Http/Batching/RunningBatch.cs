using KvStore.Server.Memory;
using KvStore.Server.Overload;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Http.Batching;

/// <summary>Runs the items of a batch concurrently, and sends their responses as they finish.</summary>
internal sealed class RunningBatch(HttpApi api, HttpExchange batch, string keyspace)
{
    /// <summary>A frame exists in its item and in the web server's buffer.</summary>
    private const int FrameCopies = 2;

    /// <summary>
    /// The headers share the flush of the first frames, but wait no longer than this. A client can then distinguish
    /// slow items from a proxy that buffers the response.
    /// </summary>
    private static readonly TimeSpan HeaderDelayMax = TimeSpan.FromMilliseconds(50);

    private readonly ReadyFrames _ready = new(new Reservation(batch.Memory, FrameCopies));
    private readonly List<ResponseFrame> _sending = [];
    private int _unreleasedItems;
    private long _unreleasedRequestBytes;

    /// <summary>Starts all items, which keep no reference to the request.</summary>
    public void Start(List<(ReadOnlyMemory<byte> Head, ReadOnlyMemory<byte> Body)> items, Permit permit)
    {
        permit.Divide(items.Count);
        foreach (var (head, body) in items)
        {
            var item = new BatchItem(_unreleasedItems, head.Span, body.Span, batch);
            _unreleasedItems++;
            _unreleasedRequestBytes += item.RequestBytes;
            _ = RunAsync(item, permit);
        }
    }

    public async Task SendResponsesAsync()
    {
        var response = batch.Http.Response;
        response.ContentType = BatchFormat.MediaType;
        response.Headers["X-Accel-Buffering"] = "no"; // nginx would otherwise hold back the frames
        await response.StartAsync().ConfigureAwait(false);

        await _ready.WaitAsync().WaitAsync(HeaderDelayMax, Ambient.Time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (true)
        {
            // Items tend to finish together. Those whose continuations are already queued then share the flush.
            await Task.Yield();
            await SendReadyFramesAsync().ConfigureAwait(false);
            await ReleaseSentItemsAsync().ConfigureAwait(false);
            if (_unreleasedItems == 0) return;
            await _ready.WaitAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Aborts the batch if items remain after a failure, and waits for them. They use the batch's HTTP context, which
    /// the web server reuses for the next request.
    /// </summary>
    public async ValueTask AbandonRemainingItemsAsync()
    {
        if (_unreleasedItems == 0) return;
        batch.Abort();
        await ReleaseSentItemsAsync().ConfigureAwait(false);
        while (_unreleasedItems > 0)
        {
            await _ready.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            _ready.Take(_sending);
            await ReleaseSentItemsAsync().ConfigureAwait(false);
        }
    }

    private async Task RunAsync(BatchItem item, Permit permit)
    {
        try
        {
            await item.RunAsync(api, keyspace).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // The item could not even report an error, so its frame must not reach the client.
            batch.Abort();
            batch.Confine(e, "HTTP batch", mayWrite: true);
        }

        var isServed = item.Status is < StatusCodes.Status400BadRequest or StatusCodes.Status404NotFound;
        permit.Release(isServed ? WorkOutcome.Served : WorkOutcome.Unmeasured);
        _ready.Add(new ResponseFrame(item));
    }

    private async ValueTask SendReadyFramesAsync()
    {
        var bytes = _ready.Take(_sending);
        if (batch.Aborted.IsCancellationRequested) return;

        var body = batch.Http.Response.BodyWriter;
        var output = new LargeBufferWriter(body, bytes);
        foreach (var frame in _sending) frame.MoveTo(output);

        // The web server sends the last frames together with the end of the response, like any small response.
        var isSmallEnd = _sending.Count == _unreleasedItems && bytes < Reservation.BytesMin;
        if (!isSmallEnd) await body.FlushAsync().ConfigureAwait(false);
    }

    private async ValueTask ReleaseSentItemsAsync()
    {
        _ready.Release(_sending);
        while (_sending is [.., { Item: var item }])
        {
            _sending.RemoveAt(_sending.Count - 1);
            _unreleasedItems--;
            _unreleasedRequestBytes -= item.RequestBytes;
            await item.ReleaseAsync().ConfigureAwait(false);
        }
        batch.Memory.Request.Keep(_unreleasedRequestBytes);
    }
}
