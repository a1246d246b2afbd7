using KvStore.Node;
using KvStore.Node.Membership;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Membership;

/// <summary>
/// Refuses calls until this node has applied the <see cref="MinimumVersionRaise"/>, so that no handler has to check for
/// the features of older cluster versions. A refused call has no effect, and clients retry it.
/// </summary>
internal sealed class MinimumVersionStage(Func<ClusterMap?> map) : PipelineStage(StageScope.Call)
{
    public override CallHandler<TRequest, TResponse> Wrap<TRequest, TResponse>(ApiMethod method,
        CallHandler<TRequest, TResponse> next) => method.ServesBeforeRaise ? next
        : call => map().CheckMinimum() is { } early ? throw new NodeException(early) : next(call);
}
