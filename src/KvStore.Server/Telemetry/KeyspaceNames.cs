using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.StateMachine;

namespace KvStore.Server.Telemetry;

/// <summary>Finds the name of a request's keyspace for telemetry.</summary>
internal sealed class KeyspaceNames(KvNode node)
{
    private const string Default = "default";

    /// <summary>Returns an empty string if the request has no keyspace.</summary>
    public string Of(object request) => request switch
    {
        GetRequest get => Of(get.Keyspace, get.Route),
        PutRequest put => Of(put.Keyspace, put.Route),
        DeleteRequest delete => Of(delete.Keyspace, delete.Route),
        CompareAndSwapRequest swap => Of(swap.Keyspace, swap.Route),
        IncrementRequest increment => Of(increment.Keyspace, increment.Route),
        LoadRequest load => Of(load.Keyspace, load.Route),
        TransactionRequest transaction => Of(transaction.Keyspace, transaction.Route),
        WriteInOrderRequest writes => Of(writes.Keyspace, writes.Batch?.Route),
        ScanRequest scan => Of(scan.Keyspace, scan.Route),
        ReserveKeysRequest reserve => Of(reserve.Keyspace, route: null),
        QueryIndexRequest query => Of(query.Index?.Keyspace ?? "", route: null),
        CountIndexRequest count => Of(count.Index?.Keyspace ?? "", route: null),
        OpenSessionRequest open => Of(open.Keyspace, open.Route),
        _ => "",
    };

    /// <summary>Returns an empty string if this node does not know the range.</summary>
    public string OfRange(ulong range) =>
        node.Map is { } map && map.Find(new RangeId(range)) is { } found
            ? map.Keyspaces.FirstOrDefault(keyspace => keyspace.Id == found.Keyspace)?.Name ?? "" : "";

    // A route takes precedence over the keyspace name in the request.
    private string Of(string keyspace, Route? route) =>
        route is not null ? OfRange(route.RangeId) : keyspace.Length > 0 ? keyspace : Default;
}
