using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Abandons the calls to a node that is frozen but keeps its connections open. A timeout cannot distinguish such a node
/// from a long call, so a call that waits makes the client probe the node. The node counts as stalled if it answers
/// nothing while another node does. Like the deadlines of gRPC, these waits use real time. Thread-safe.
/// </summary>
internal sealed class StallDetector(NodeConnection connection, Dispatcher dispatcher) : Interceptor
{
    private const int PatienceMax = 16;
    private static readonly TimeSpan PatienceKept = TimeSpan.FromMinutes(1);
    private static readonly Task<Metadata> NoHeaders = Task.FromResult(Metadata.Empty);

    private readonly Lock _gate = new();
    private Task? _check;
    private long _checkedAt, _stalledAt;
    /// <summary>
    /// Multiplies the wait for a probe, and doubles with each stall. On a slow link a large response delays the probe,
    /// and would otherwise be abandoned again and again.
    /// </summary>
    private int _patience = 1;

    private TimeSpan Interval => TimeSpan.FromSeconds(
        Math.Clamp((double)dispatcher.AttemptTicks / dispatcher.Time.TimestampFrequency, 0.5, 3600));

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        return new(SuperviseAsync(call.ResponseAsync, call), NoHeaders, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = continuation(request, context);
        return new(new Responses<TResponse>(call, this), NoHeaders, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    /// <summary>Updates <see cref="Reachability.IsStalled"/>, unless a check is running or recent.</summary>
    public Task CheckAsync()
    {
        lock (_gate)
        {
            if (_check is not null && (!_check.IsCompleted || Ambient.Time.GetElapsedTime(_checkedAt) < Interval))
                return _check;
            _checkedAt = Ambient.Time.GetTimestamp();
            return _check = Task.Run(ProbeAsync);
        }
    }

    private async Task<T> SuperviseAsync<T>(Task<T> response, IDisposable call)
    {
        while (!await CompletesAsync(response, Interval).ConfigureAwait(false))
        {
            await Task.WhenAny(response, CheckAsync()).ConfigureAwait(false);
            if (response.IsCompleted || !connection.Reachability.IsStalled) continue;
            Ambient.Sometimes("a call leaves a frozen node");
            call.Dispose();
            await CompletesAsync(response, Interval).ConfigureAwait(false);
            throw new RpcException(new Status(StatusCode.Unavailable, "the node has stopped responding"));
        }
        // An isolated node answers probes, so only its failures make later calls prefer other nodes.
        if (response.Exception?.InnerException is RpcException { StatusCode: not StatusCode.Cancelled } failure)
            connection.Reachability.AttemptFailed(FailureReader.Read(failure, connection.Address));
        return await response.ConfigureAwait(false);
    }

    private async Task ProbeAsync()
    {
        var node = connection.Reachability;
        if (Ambient.Time.GetElapsedTime(_stalledAt) > PatienceKept) _patience = 1;
        using var finished = new CancellationTokenSource();
        node.ExpectResponse();
        var probe = SendAsync();
        // A refused probe also shows that the node runs, and a broken connection fails its calls by itself.
        if (!await CompletesAsync(probe, Interval * _patience).ConfigureAwait(false)
            && await dispatcher.Topology.RefreshAsync().ConfigureAwait(false) is null
            && !probe.IsCompleted && node.TryMarkStalled())
            (_patience, _stalledAt) = (Math.Min(2 * _patience, PatienceMax), Ambient.Time.GetTimestamp());
        await finished.CancelAsync().ConfigureAwait(false);
        await CompletesAsync(probe, Interval).ConfigureAwait(false);

        async Task SendAsync() => await connection.Cluster
            .ProbeAsync(new ProbeRequest(), cancellationToken: finished.Token).ConfigureAwait(false);
    }

    /// <summary>Returns whether the task succeeds or fails in time. Its failure then counts as observed.</summary>
    private static async Task<bool> CompletesAsync(Task task, TimeSpan limit)
    {
        await task.WaitAsync(limit, Ambient.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }

    private sealed class Responses<T>(AsyncServerStreamingCall<T> call, StallDetector detector) : IAsyncStreamReader<T>
    {
        public T Current => call.ResponseStream.Current;

        public Task<bool> MoveNext(CancellationToken cancellationToken) =>
            detector.SuperviseAsync(call.ResponseStream.MoveNext(cancellationToken), call);
    }
}
