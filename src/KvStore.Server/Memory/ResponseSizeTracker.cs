using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Requests;

namespace KvStore.Server.Memory;

/// <summary>
/// Reserves memory for a response that is joined from many reads, such as an etcd list. The first read gives an
/// estimate of the whole. If the budget has no room for it, the call drops what it has read, waits, and starts again.
/// A large response also needs a permit of <see cref="LargeReads.Lists"/>, because it consists of millions of objects.
/// </summary>
internal sealed class ResponseSizeTracker
{
    /// <summary>The limit on a node of any size, because a protobuf message must be smaller than 2 GiB.</summary>
    private const long BytesMax = 1L << 30;

    /// <summary>A response up to this size needs no permit, because it is hardly larger than one page.</summary>
    private const long UnlimitedBytesMax = 8 << 20;

    private readonly Reservation _memory;
    private ReadLimiter.Permit? _permit;
    private bool _hasWaited;

    private ResponseSizeTracker(Reservation memory) => _memory = memory;

    /// <summary>
    /// The total size of the parts read so far. A caller that discards parts must reduce it accordingly.
    /// </summary>
    public long Bytes { get; set; }

    /// <summary>Whether the response may grow without being dropped for lack of a permit.</summary>
    public bool HasPermit => _permit is not null;

    /// <param name="context">The call.</param>
    /// <param name="read">Builds the response. It may be called again, so it must not write.</param>
    public static async Task<T> BuildAsync<T>(RequestContext context, Func<ResponseSizeTracker, Task<T>> read)
    {
        var response = new ResponseSizeTracker(context.Memory.Response);
        try
        {
            while (true)
            {
                long needed;
                try
                {
                    return await read(response).ConfigureAwait(false);
                }
                catch (NoRoomException e)
                {
                    needed = e.Bytes;
                }
                await response.WaitAsync(needed, context.CancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            // Formatting JSON takes longer than reading, so the next list must not begin yet.
            if (response._permit is not null && response._memory.Copies == CallMemory.JsonResponseCopies)
                context.Memory.ListPermit = response._permit;
            else response._permit?.Dispose();
        }
    }

    /// <summary>
    /// Returns the error for a response that can never fit in this node's memory. It has an error code that clients do
    /// not retry.
    /// </summary>
    public static NodeError TooLarge(long bytesMax) => new(NodeErrorCode.InvalidArgument,
        $"the response would exceed {bytesMax >> 20} MiB, which is the most that this node's memory limit allows; read "
        + "the interval in pages with a limit, or raise the memory limit") { Reason = NodeErrorReason.MemoryFull };

    /// <param name="bytes">The size of a part that has been read.</param>
    /// <param name="expectedBytes">An estimate of the parts that follow.</param>
    /// <exception cref="NodeException">The response is too large for this node.</exception>
    public void Add(long bytes, long expectedBytes = 0)
    {
        Bytes += bytes;
        if (Bytes > BytesMax)
            throw Errors.WithStatus(StatusCode.ResourceExhausted,
                "etcdserver: the response would exceed 1 GiB; read the interval in pages with a limit");
        if (_memory.Call.Budget is not { } budget) return;
        var (max, maxNow) = (budget.ResponseBytesMax / _memory.Copies, budget.ResponseBytesMaxNow / _memory.Copies);
        if (Bytes > max) throw new NodeException(TooLarge(max));
        if (Bytes > maxNow)
            throw new NodeException(budget.Pressure.Error($"a response may take {maxNow >> 20} MiB; "
                + "read the interval in pages with a limit, or try again later"));
        // Otherwise a busy node would admit one list after another, and they would all become too slow to finish.
        _permit?.Renew();
        var wanted = Math.Min(Bytes + expectedBytes, max);
        if (wanted > UnlimitedBytesMax && (_permit ??= budget.Reads.Lists.TryAcquire()) is null)
            throw new NoRoomException(wanted);
        if (_memory.TryHold(wanted) || (_hasWaited && _memory.TryHold(Bytes))) return;
        // Doubling bounds the number of attempts if the estimates are too low.
        throw new NoRoomException(Math.Min(Math.Max(wanted, _hasWaited ? 2 * Bytes : 0), max));
    }

    private async Task WaitAsync(long bytes, CancellationToken cancellationToken)
    {
        (Bytes, _hasWaited) = (0, true);
        // Waiting lists reserve nothing, because a full budget would shorten pages and disconnect slow clients.
        _memory.Release();
        await AcquirePermitAsync().ConfigureAwait(false);
        if (_memory.TryHold(bytes)) return;
        // The permit would expire during the wait, and all waiters would start together once there is room.
        _permit?.Dispose();
        _permit = null;
        await _memory.HoldAsync(bytes, cancellationToken).ConfigureAwait(false);
        await AcquirePermitAsync().ConfigureAwait(false);

        async Task AcquirePermitAsync()
        {
            if (bytes > UnlimitedBytesMax)
                _permit ??= await _memory.Call.Budget!.Reads.Lists.AcquireAsync(bytes, cancellationToken)
                    .ConfigureAwait(false);
        }
    }

    private sealed class NoRoomException(long bytes) : Exception("The memory budget has no room for the response.")
    {
        public long Bytes => bytes;
    }
}
