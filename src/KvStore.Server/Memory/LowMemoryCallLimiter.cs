using Grpc.Core;
using KvStore.Node.Memory;
using KvStore.Server.Grpc;
using KvStore.Server.Requests;

namespace KvStore.Server.Memory;

/// <summary>
/// Limits the number of concurrent calls that may have large responses. Only calls that begin while the node has no
/// memory left are counted, each until its response has been sent. Lease, lock and administration calls are not
/// limited. Thread-safe.
/// </summary>
internal sealed class LowMemoryCallLimiter(MemoryPressure memory, int callsMax)
{
    /// <summary>More streams than unary calls are allowed, because most streams are idle.</summary>
    private const int StreamsPerCall = 8;

    private readonly Slots _calls = new(memory, callsMax), _streams = new(memory, callsMax * StreamsPerCall);

    public ServerServiceDefinition Wrap(ServerServiceDefinition service)
    {
        var builder = ServerServiceDefinition.CreateBuilder();
        service.BindService(new Binder(builder, _calls, _streams));
        return builder.Build();
    }

    /// <summary>Counts a call that does not pass through a wrapped service.</summary>
    /// <exception cref="RpcException">Too many calls are running.</exception>
    public void Admit(ServerCallContext context, MethodType type) =>
        (type == MethodType.Unary ? _calls : _streams).Admit(context);

    private static bool IsLimited(IMethod method) => method.ServiceName
        is "kvstore.v1.Kv" or "kvstore.v1.Watch" or "kvstore.v1.Backup" or "etcdserverpb.KV" or "etcdserverpb.Watch";

    private sealed class Slots(MemoryPressure memory, int max)
    {
        private int _taken;

        public ServerCallContext Admit(ServerCallContext context)
        {
            if (memory.Level != MemoryLevel.Full) return context;
            if (Interlocked.Increment(ref _taken) > max)
            {
                Interlocked.Decrement(ref _taken);
                throw Errors.ToRpc(memory.Error("it serves only a few calls at a time; try again later") with
                {
                    RetryAfter = TimeSpan.FromMilliseconds(100),
                });
            }
            context.GetHttpContext().Response.OnCompleted(static slots =>
            {
                Interlocked.Decrement(ref ((Slots)slots)._taken);
                return Task.CompletedTask;
            }, this);
            return context;
        }
    }

    private sealed class Binder(ServerServiceDefinition.Builder builder, Slots calls, Slots streams)
        : PassThroughBinder(builder)
    {
        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            UnaryServerMethod<TRequest, TResponse>? handler) => base.AddMethod<TRequest, TResponse>(method,
                IsLimited(method) ? (request, context) => handler!(request, calls.Admit(context)) : handler);

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            ServerStreamingServerMethod<TRequest, TResponse>? handler) => base.AddMethod(method, !IsLimited(method)
                ? handler : (request, responses, context) => handler!(request, responses, streams.Admit(context)));

        public override void AddMethod<TRequest, TResponse>(Method<TRequest, TResponse> method,
            DuplexStreamingServerMethod<TRequest, TResponse>? handler) => base.AddMethod(method, !IsLimited(method)
                ? handler : (requests, responses, context) => handler!(requests, responses, streams.Admit(context)));
    }
}
