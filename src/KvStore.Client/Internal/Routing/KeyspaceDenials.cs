using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Decides whether a call fails because its keyspace does not exist. A retry loop asks after each attempt, and keeps
/// the running lookup in a variable of its own, so it never waits beyond its deadline. Thread-safe.
/// </summary>
internal sealed class KeyspaceDenials(Dispatcher dispatcher)
{
    /// <summary>The keyspaces up to this id are built in, and are never dropped.</summary>
    private const ulong LastBuiltInId = 3;

    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(2);
    /// <summary>How long a lookup waits, so that the calls of a burst can share it.</summary>
    private static readonly TimeSpan BatchWindow = TimeSpan.FromMilliseconds(2);

    private readonly Lock _gate = new();
    /// <summary>The lookups that have not been sent yet. Only these are linearizable for a call that joins.</summary>
    private readonly Dictionary<string, Task<KeyspaceLookup>> _unsent = [];

    /// <summary>Explains why the cached map has no route.</summary>
    /// <param name="keyspace">The keyspace's name.</param>
    /// <param name="maps">The number of cluster maps that the call has waited for.</param>
    /// <param name="lookup">The call's running lookup, which is null at first.</param>
    /// <returns>The denial, a transient failure if the call must continue, or null if nothing is known yet.</returns>
    public Failure? ExplainMissing(string keyspace, int maps, ref Task<KeyspaceLookup>? lookup)
    {
        if (dispatcher.Topology.Version.Refusal is { } refusal) return refusal;

        var topology = dispatcher.Topology.Current;
        if (maps == 0 || topology.ClusterId.Length == 0 || topology.HasKeyspace(keyspace)) return null;
        return Poll(keyspace, droppedId: null, ref lookup);
    }

    /// <summary>
    /// Returns a node's failure, unless it denies the keyspace of a cached route. The name may belong to a later
    /// keyspace, so that failure is transient until it has been confirmed.
    /// </summary>
    public Failure Confirm(Failure failure, RangeRoute? route, ref Task<KeyspaceLookup>? lookup)
    {
        if (failure is not { Code: ErrorCode.NotFound, Reason: KvErrorReason.None }
            || route is not { KeyspaceId: > LastBuiltInId })
            return failure;

        var verdict = Poll(route.Keyspace, route.KeyspaceId, ref lookup) ?? new(ErrorCode.Unavailable, failure.Message);
        return verdict with { OutcomeUnknown = failure.OutcomeUnknown };
    }

    private Failure? Poll(string keyspace, ulong? droppedId, ref Task<KeyspaceLookup>? lookup)
    {
        if ((lookup ??= Join(keyspace)) is not { IsCompleted: true } finished) return null;

        lookup = null;
        var (confirmed, failure) = finished.GetAwaiter().GetResult();
        return failure ?? confirmed!.Denial(droppedId) ?? new(ErrorCode.Unavailable,
            $"the keyspace '{keyspace}' exists, but this client's cluster map does not show it yet");
    }

    private Task<KeyspaceLookup> Join(string keyspace)
    {
        lock (_gate)
            return _unsent.GetValueOrDefault(keyspace) ?? (_unsent[keyspace] = Task.Run(() => AskAsync(keyspace)));
    }

    private async Task<KeyspaceLookup> AskAsync(string keyspace)
    {
        await Ambient.Delay(BatchWindow).ConfigureAwait(false);
        lock (_gate) _unsent.Remove(keyspace);

        var node = dispatcher.Connections.To(dispatcher.Topology.Candidates()[0]);
        try
        {
            var options = new CallOptions(deadline: Ambient.UtcNow + AskTimeout);
            return new(
                await ConfirmedKeyspace.ReadAsync(keyspace, node.FailoverInvoker, options).ConfigureAwait(false));
        }
        catch (Exception e) when (e is RpcException or InvalidOperationException or IOException
            or OperationCanceledException)
        {
            var failure = FailureReader.Read(e, node.Address);
            node.Reachability.AttemptFailed(failure);
            return new(null, failure with
            {
                Message = $"no node has confirmed whether the keyspace '{keyspace}' exists: {failure.Message}",
                OutcomeUnknown = false,
            });
        }
    }
}

/// <summary>A node's answer, or the reason why there is none.</summary>
internal readonly record struct KeyspaceLookup(ConfirmedKeyspace? Confirmed, Failure? Failure = null);
