using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Keys;
using KvStore.StateMachine;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.Server.Guards;

/// <summary>Adapts the routing of an admitted request to the <see cref="HiddenBounds"/> of its caller.</summary>
internal readonly struct RoutingKeyGuard(AccessGate gate, Caller caller)
{
    /// <summary>Changes the request in place.</summary>
    /// <exception cref="NodeException">The request was routed by a placeholder.</exception>
    public void Apply(object? request)
    {
        switch (request)
        {
            case ScanRequest scan when ScanService.RouteOf(scan) is { } route:
                RequireWithin(route.RangeId, new KeyBounds(scan.Start.Memory, scan.End.Memory));
                break;
            case OpenSessionRequest session:
                session.Key = NearestPermitted(session.Keyspace, session.Key);
                break;
            case DescribeHistoryRequest history:
                history.Key = NearestPermitted(history.Keyspace, history.Key);
                break;
            case LeaseGrantRequest grant:
                grant.NearKey = NearestPermitted(grant.Keyspace, grant.NearKey);
                break;
        }
    }

    /// <summary>
    /// Refuses keys outside a route's range. A caller who has gained a permission still divides its scans and watches
    /// at the placeholders of its cached map, and would miss the keys that lie in other ranges.
    /// </summary>
    /// <param name="keys">The interval, in which an empty bound stands for that of the range.</param>
    /// <exception cref="NodeException">The interval is not within the range.</exception>
    public void RequireWithin(ulong rangeId, KeyBounds keys)
    {
        if (gate.Map?.Find(new RangeId(rangeId)) is not { } range) return;

        var asked = new KeyBounds(keys.Start.IsEmpty ? range.Start : keys.Start,
            keys.End.IsEmpty ? range.End : keys.End);
        var isEntirelyOutside = asked.IsEmpty && !keys.IsEmpty;
        if ((isEntirelyOutside || !range.Keys.Covers(asked)) && gate.ViewOf(caller).IsOfUser)
            throw new NodeException(NodeErrorCode.EpochNotMatch,
                $"route: range {rangeId} does not contain all these keys; refresh the cluster map, or omit the route");
    }

    /// <summary>
    /// Replaces a key that only selects a range, and so needs no permission. A caller could otherwise find a hidden
    /// bound by bisection, because the response names the range or its group.
    /// </summary>
    private ByteString NearestPermitted(string keyspace, ByteString key)
    {
        if (key.IsEmpty || gate.ViewOf(caller).GapAround(RangeResolver.OrDefault(keyspace), key.Span) is not { } gap)
            return key;

        var nearest = gap.End.IsEmpty ? gap.Start : gap.End;
        return nearest.IsEmpty ? ByteString.CopyFrom(0) : ByteString.CopyFrom(nearest.Span);
    }
}
