using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Membership;

/// <summary>Raises a cluster of an older release to <see cref="ClusterVersions.Minimum"/>.</summary>
/// <remarks>
/// Until a node has applied the raise, it replays its logs, votes and replicates, but serves no request and proposes
/// nothing else. The raise is one idempotent log entry, and every such node requests it, so a crash at any point only
/// delays it. A leader of this release needs only a quorum. A leader of the previous release also waits until all nodes
/// respond.
/// </remarks>
internal sealed class MinimumVersionRaise(Func<ClusterMap?> currentMap, GroupCalls calls, ILogger logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private MonotonicTime _next;
    private string? _lastRefusal;

    /// <summary>A timer of the background worker, which repeats the request until the node applies the raise.</summary>
    public MonotonicTime? RequestIfDue(MonotonicTime now)
    {
        if (!currentMap().AwaitsRaise()) return null;
        if (now < _next) return _next;

        _next = now + Interval;
        var raise = new GroupCommand { ChangeClusterMap = new() { RaiseClusterVersion = ClusterVersions.Minimum } };
        calls.Call(GroupId.Meta, raise, _next, CallRetry.UntilAnswered, (_, _, error) => LogRefusal(error));
        return _next;
    }

    private void LogRefusal(NodeError? error)
    {
        if (error is not { Code: NodeErrorCode.FailedPrecondition } || error.Message == _lastRefusal) return;

        _lastRefusal = error.Message;
        NodeLogMessages.RaiseRefused(logger, ClusterVersions.Minimum, error.Message);
    }
}
