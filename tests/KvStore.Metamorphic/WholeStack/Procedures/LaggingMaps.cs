using Grpc.Core;
using Grpc.Core.Interceptors;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Protocol.V1;
using KvStore.Raft;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// Lets the followers of the meta group lag for one operator's programs. While it is enabled, such a node repeats the
/// last cluster map that it has returned. Enable it only without other faults, which could hide the leader's map.
/// </summary>
internal sealed class LaggingMaps(StackWorld world)
{
    private readonly Dictionary<string, object> _lastMaps = [];

    public bool IsEnabled { get; set; }

    /// <summary>A site whose programs happen to reach only lagging nodes, or null.</summary>
    public Site? Unlucky { get; set; }

    public ChannelBase Wrap(ChannelBase channel) => new Channel(channel, new MapInterceptor(this, channel.Target));

    private bool Lags(string url) => IsEnabled && Site.Resolve(world, url, isBehindProxy: false) is ({ } site, var node)
        && (site == Unlucky || (site.Cluster.LeaderOf(GroupId.Meta) is { } leader && leader != node));

    private sealed class Channel(ChannelBase inner, Interceptor maps) : ChannelBase(inner.Target), IDisposable
    {
        public override CallInvoker CreateCallInvoker() => inner.CreateCallInvoker().Intercept(maps);

        public void Dispose() => ((IDisposable)inner).Dispose();
    }

    private sealed class MapInterceptor(LaggingMaps owner, string url) : Interceptor
    {
        public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
        {
            var call = continuation(request, context);
            return request is not GetMapRequest { Linearizable: false } ? call
                : new(AnswerAsync(), call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);

            async Task<TResponse> AnswerAsync()
            {
                var old = owner.Lags(url) ? owner._lastMaps.GetValueOrDefault(url) : null;
                var current = await call.ResponseAsync;
                return (TResponse)(owner._lastMaps[url] = old ?? current);
            }
        }
    }
}
