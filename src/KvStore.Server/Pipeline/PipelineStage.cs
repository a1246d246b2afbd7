using Grpc.Core;
using KvStore.Server.Methods;

namespace KvStore.Server.Pipeline;

/// <summary>One step of the <see cref="RequestPipeline"/>.</summary>
internal abstract class PipelineStage(StageScope scope)
{
    public StageScope RunsPer => scope;

    /// <summary>
    /// Returns a handler that runs this stage around the next one. It returns <paramref name="next"/> for a method that
    /// the stage does not concern. It is called when a method is first used, possibly by several threads at once.
    /// A handler can return without having served its call (<see cref="CallHandler{TRequest, TResponse}"/>).
    /// </summary>
    public abstract CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next)
        where TRequest : class
        where TResponse : class;

    /// <summary>Lets the stage replace the marshallers with which the gRPC server reads and writes messages.</summary>
    public virtual Method<TRequest, TResponse> Marshal<TRequest, TResponse>(ApiMethod method,
        Method<TRequest, TResponse> wire) => wire;
}
