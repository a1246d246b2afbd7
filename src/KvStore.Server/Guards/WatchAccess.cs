using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;

namespace KvStore.Server.Guards;

/// <summary>Authorizes each watch of one stream, both when it is created and while it runs.</summary>
internal sealed class WatchAccess(AccessGate gate, RunningCalls running, RangeResolver ranges, Caller caller)
{
    private const string Method = "/kvstore.v1.Watch/Watch";

    /// <param name="query">The query exactly as the node will execute it.</param>
    /// <exception cref="NodeException">The watch is refused.</exception>
    public async ValueTask<AccessRequest> AdmitAsync(WatchQuery query, CancellationToken cancellationToken)
    {
        var range = ranges.Find(query.Route.Range.Value, query.Route.Epoch);
        var access = new AccessRequest(Method, Scope.Keys) { IsRelayedUnchecked = true };
        new KeyAccessBuilder(access, ranges.KeyspaceOf(range)).Watch(query.Start, query.End.IsEmpty
            ? range.End : query.End);
        return await gate.DecideAsync(caller, access, cancellationToken).ConfigureAwait(false) is { } refusal
            ? throw new NodeException(refusal) : access;
    }

    /// <inheritdoc cref="RoutingKeyGuard.RequireWithin"/>
    public void RequireWithinRoute(WatchQuery query) =>
        new RoutingKeyGuard(gate, caller).RequireWithin(query.Route.Range.Value, query.Keys);

    /// <inheritdoc cref="KeyView.Disclose"/>
    public NodeError Disclose(NodeError error) => gate.Disclose(caller, error);

    /// <inheritdoc cref="RunningCalls.Register"/>
    public IDisposable Register(Action check, Action<NodeError> fail) => running.Register(caller, check, fail);

    /// <summary>
    /// Checks the permissions of a running watch again. Returns the reason for cancelling the watch, or null if it may
    /// continue.
    /// </summary>
    public NodeError? Recheck(AccessRequest access) =>
        gate.Check(caller, access) is { } refusal ? gate.Conclude(caller, access, refusal) : null;
}
