using Grpc.Core;
using KvStore.Node.Memory;
using KvStore.Server.Requests;

namespace KvStore.Server.Memory;

/// <summary>
/// Bounds the total size of the large etcd responses that are being built or sent. A native response is at most one
/// page, but etcd returns a whole interval in one message. Thread-safe.
/// </summary>
internal sealed class LargeResponses(MemoryPressure memory, long bytesMax)
{
    /// <summary>Smaller responses are not counted.</summary>
    public const int BytesMin = 1 << 20;

    /// <summary>The budget is divided by this number while the node is short of memory.</summary>
    private const int PartWhenShort = 4;

    private long _bytes;

    /// <summary>Counts a part of the call's response until the response has been sent.</summary>
    public void Hold(ServerCallContext context, long bytes)
    {
        Interlocked.Add(ref _bytes, bytes);
        context.GetHttpContext().Response.OnCompleted(() =>
        {
            Interlocked.Add(ref _bytes, -bytes);
            return Task.CompletedTask;
        });
    }

    /// <exception cref="RpcException">The budget is used up.</exception>
    public void RequireRoom()
    {
        var max = memory.Level >= MemoryLevel.NearlyFull ? bytesMax / PartWhenShort : bytesMax;
        if (Volatile.Read(ref _bytes) >= max)
            throw Errors.ToRpc(memory.Error($"large responses may take {max >> 20} MiB together; read the interval in "
                + "pages with a limit, or try again later"));
    }
}
