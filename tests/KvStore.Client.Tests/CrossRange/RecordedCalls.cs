using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Records the successful unary calls of a client. It can also lower the cluster version in the cluster maps that the
/// client receives.
/// </summary>
internal sealed class RecordedCalls : Interceptor
{
    private readonly ConcurrentQueue<(object Request, object Response)> _calls = new();

    /// <summary>The version that cluster maps report, or null for the real one.</summary>
    public uint? ClusterVersion { get; set; }

    /// <summary>The map that is returned without asking the node, so that no request for it can time out.</summary>
    public ClusterMap? FixedMap { get; set; }

    public int Count => _calls.Count;

    public IEnumerable<(T Request, object Response)> Of<T>() =>
        _calls.Where(call => call.Request is T).Select(call => ((T)call.Request, call.Response));

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        var call = request is GetMapRequest && FixedMap?.Clone() is TResponse fixedMap
            ? new AsyncUnaryCall<TResponse>(Task.FromResult(fixedMap), Task.FromResult(new Metadata()),
                () => Status.DefaultSuccess, () => [], () => { })
            : continuation(request, context);
        return new(RecordAsync(), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);

        async Task<TResponse> RecordAsync()
        {
            var response = await call.ResponseAsync;
            if (response is ClusterMap map && ClusterVersion is { } version)
            {
                // Each raise of the version is a change of the map.
                map.Revision += version;
                map.ClusterVersion = version;
            }
            _calls.Enqueue((request, response));
            return response;
        }
    }
}
