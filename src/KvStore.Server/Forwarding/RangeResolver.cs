using KvStore.Node;
using KvStore.Node.Routing;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.StateMachine;
using KvStore.StateMachine.Ranges;
using ClusterMap = KvStore.StateMachine.Placement.ClusterMap;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Forwarding;

/// <summary>Finds the range of a request. A stale route is rejected with the current range descriptor.</summary>
internal sealed class RangeResolver(KvNode node)
{
    public ClusterMap Map => node.Map ?? throw new NodeException(node.View.NoMapError());

    /// <exception cref="NodeException">
    /// The keyspace is unknown, the route is stale, or the key is outside the route's range.
    /// </exception>
    public RangeDescriptor Resolve(string keyspace, ReadOnlySpan<byte> key, Route? route)
    {
        var map = Map;
        if (route is not null)
        {
            var routed = Find(map, route.RangeId, route.Epoch, key);
            if (routed.Contains(key)) return routed;

            // A user's map may have placeholders as bounds, which the descriptor of one range cannot correct.
            var misrouted = Stale(map, routed, route.RangeId, route.Epoch, key);
            throw new NodeException(node.Users.Last.IsEmpty ? misrouted : misrouted with { Range = null });
        }

        var name = OrDefault(keyspace);
        var found = map.FindKeyspace(name) ?? throw PendingDenials.UnknownName(name);
        return map.Resolve(found.Id, key)
            ?? throw new NodeException(
                new NodeError(NodeErrorCode.Internal, $"keyspace '{name}' has no range for the key"));
    }

    /// <summary>Repeats an attempt that a cached map could not route. Its result or its denial is then final.</summary>
    public async Task<T> RepeatConfirmedAsync<T>(NodeError pending, RequestContext context, Func<Task<T>> attempt)
    {
        var confirmed = await node.Maps.ReadForAsync(pending, CallTimeLimit.Left(context)).ConfigureAwait(false);
        try
        {
            return await attempt().ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.PendingDenial is not null)
        {
            throw confirmed.Deny(e.Error);
        }
    }

    /// <summary>Returns the address at which clients reach another node, or an empty string.</summary>
    public string ClientAddressOf(NodeId id) =>
        Map.Find(id) is { } other ? ClientAddresses.Find(node, other, authority: null) : "";

    public static string OrDefault(string keyspace) => keyspace.Length == 0 ? "default" : keyspace;

    /// <summary>Returns the keyspace in which a request runs. A route takes precedence over a name.</summary>
    /// <exception cref="NodeException">There is no such range.</exception>
    public string KeyspaceOf(string keyspace, Route? route) => route is null
        ? OrDefault(keyspace) : KeyspaceOf(Map.Find(new RangeId(route.RangeId)) ?? Find(route.RangeId, route.Epoch));

    public string KeyspaceOf(RangeDescriptor range) => Map.Find(range.Keyspace)?.Name
        ?? throw new NodeException(
            new NodeError(NodeErrorCode.EpochNotMatch, $"the keyspace of range {range.Id} has been dropped"));

    /// <exception cref="NodeException">There is no such range at that epoch.</exception>
    public RangeDescriptor Find(ulong range, ulong epoch) => Find(Map, range, epoch);

    private static RangeDescriptor Find(ClusterMap map, ulong range, ulong epoch, ReadOnlySpan<byte> key = default)
    {
        var found = map.Find(new RangeId(range));
        if (found is not null && found.Epoch == epoch) return found;
        // The caller may have learned of a completed split, move or merge before this node did. If this node's map
        // lists the requested range as the result of a pending one, accept the route. The request then waits until the
        // map has caught up.
        return HandOffRouting.FindPromised(map, new RangeRoute(new RangeId(range), epoch))
            ?? throw new NodeException(Stale(map, found, range, epoch, key));
    }

    private static NodeError Stale(ClusterMap map, RangeDescriptor? found, ulong range, ulong epoch,
        ReadOnlySpan<byte> key)
    {
        var owner = found is null ? HandOffRouting.FindSuccessor(map, new RangeId(range), key)
            : key.IsEmpty ? found : map.Resolve(found.Keyspace, key);
        return new NodeError(NodeErrorCode.EpochNotMatch,
            owner is null
                ? $"route: there is no range {range}"
                : $"route: range {range} at epoch {epoch} is out of date or does not contain this key; refresh the "
                    + "cluster map")
        {
            Range = owner, Keyspace = owner is null ? null : map.Find(owner.Keyspace)?.Name,
        };
    }
}
