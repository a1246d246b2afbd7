using System.Diagnostics;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>One node while <see cref="AllNodes"/> asks it. All its calls share one deadline.</summary>
internal sealed class AskedNode(AllNodes nodes, ulong id, string address, CallOptions options)
{
    public ulong Id => id;

    public string Address => address;

    /// <exception cref="RpcException">The call failed.</exception>
    public Task<T> CallAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> send) =>
        nodes.CallAsync(this, send, options);

    /// <summary>Make this call after another one, so that setting up the connection does not delay it.</summary>
    public async Task<ClockReading> ReadClockAsync()
    {
        var (sent, start) = (DateTimeOffset.UtcNow, Stopwatch.GetTimestamp());
        var clock = await CallAsync(static (invoker, options) =>
            new Diagnostics.DiagnosticsClient(invoker).ClockAsync(new ClockRequest(), options)).ConfigureAwait(false);
        var halfTrip = Stopwatch.GetElapsedTime(start) / 2;
        return new ClockReading(UnixMicroseconds.ToTime(clock.UnixTimeUs) - (sent + halfTrip), halfTrip);
    }

    public MissingNode Explain(RpcException error)
    {
        var status = nodes.StatusOf(error, this);
        var (cause, detail) = status.StatusCode switch
        {
            StatusCode.Unavailable => (MissingCause.Unreachable, $"it cannot be reached: {status.Detail}"),
            StatusCode.DeadlineExceeded => (MissingCause.TimedOut, "it did not respond in time"),
            StatusCode.Unimplemented =>
                (MissingCause.OlderRelease, "it runs an earlier release, which does not support this call"),
            StatusCode.PermissionDenied or StatusCode.Unauthenticated => (MissingCause.Denied, status.Detail),
            _ => (MissingCause.Failed, $"the call failed: {status.Detail}"),
        };
        return new MissingNode(id, address, cause, detail);
    }
}
