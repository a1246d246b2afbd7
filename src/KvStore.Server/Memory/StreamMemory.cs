using KvStore.Node;
using KvStore.Node.Memory;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;

namespace KvStore.Server.Memory;

/// <summary>
/// Counts the memory of the open streams of the HTTP API and the console, and keeps it within its budget. Each carries
/// only one watch, whereas gRPC clients share a stream among their watches.
/// </summary>
internal sealed class StreamMemory(MemoryPressure memory, MemoryPlan plan) : PipelineStage(StageScope.Request)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => !method.IsRoute || !method.IsStream ? next : async call =>
    {
        try
        {
            if (memory.AddStreamBytes(MemoryPlan.BytesPerHttpStream) > plan.HttpStreamBytes)
                throw Errors.ToRpc(memory.Error(
                    $"it has room for {plan.HttpStreamBytes / MemoryPlan.BytesPerHttpStream} open HTTP watches and "
                    + "waiting workers; use another node, or raise the memory limit"));
            return await next(call).ConfigureAwait(false);
        }
        finally
        {
            memory.AddStreamBytes(-MemoryPlan.BytesPerHttpStream);
        }
    };
}
