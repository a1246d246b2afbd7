using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Jepsen.Requests;

/// <summary>
/// The keys, leases, lock claims, keyspaces, indexes, users and nodes of a cluster, as a set of facts. No fact appears
/// without a call, but some disappear by themselves, such as a key with a TTL.
/// </summary>
/// <param name="call">Calls a native method, always on the same node, and returns null if it fails.</param>
internal sealed class ClusterState(Func<string, IMessage, Task<IMessage?>> call)
{
    /// <summary>Each fact, and whether it may disappear by itself.</summary>
    private readonly Dictionary<string, bool> _facts = [];
    private bool _isIncomplete;

    /// <returns>Null if a read has failed.</returns>
    public static async Task<ClusterState?> ReadAsync(Func<string, IMessage, Task<IMessage?>> call)
    {
        var state = new ClusterState(call);
        await state.ReadAsync();
        return state._isIncomplete ? null : state;
    }

    /// <summary>Returns the differences that only a call can have caused.</summary>
    public List<string> ChangesSince(ClusterState before) =>
    [
        .. _facts.Keys.Except(before._facts.Keys).Select(fact => $"+ {fact}"),
        .. before._facts.Where(fact => !fact.Value && !_facts.ContainsKey(fact.Key)).Select(fact => $"- {fact.Key}"),
    ];

    private async Task ReadAsync()
    {
        // This read also brings the node's cluster map up to date.
        _facts[$"role {await GetAsync<ClusterRole>("Standby/GetRole", new GetRoleRequest())}"] = false;
        var map = await GetAsync<ClusterMap>("Cluster/GetMap", new GetMapRequest());
        foreach (var node in map.Nodes) _facts[$"node {node}"] = node.State == NodeState.Leaving;
        if (map.Nodes.Count > 0 && await call("Users/List", new ListUsersRequest()) is var users)
            (_facts[$"users {users}"], _isIncomplete) = (false, _isIncomplete || users is null);
        foreach (var keyspace in map.Keyspaces)
        {
            // A unique index becomes enforced by itself, when its build finishes.
            foreach (var index in keyspace.Indexes)
                _facts[$"index {new IndexDefinition(index) { Enforced = false }}"] = true;
            if (keyspace.Dropping) continue;
            _facts[$"keyspace {keyspace.Name} {keyspace.QuotaBytes} {keyspace.Placement}"] = false;
            if (keyspace.Etcd && await GetAsync<MigrationStatus>("Migration/Describe",
                new DescribeMigrationRequest { Keyspace = keyspace.Name }) is { Id: > 0, Completed: false } migration)
            {
                _facts[$"migration {keyspace.Name} {migration}"] = false;
                continue;
            }
            var scan = new ScanRequest { Keyspace = keyspace.Name, KeysOnly = true };
            do
            {
                var page = await GetAsync<ScanResponse>("Kv/Scan", scan);
                foreach (var kv in page.Kvs)
                    _facts[$"key {keyspace.Name} {kv.Key.ToStringUtf8()} {kv.ModRevision}"] = kv.Lease + kv.TtlMs != 0;
                scan.Resume = page.Next;
            }
            while (!scan.Resume.IsEmpty);
        }
        var leases = new LeaseListRequest();
        do
        {
            var page = await GetAsync<LeaseListResponse>("Lease/List", leases);
            foreach (var lease in page.Leases) _facts[$"lease {lease}"] = true;
            leases.Resume = page.Next;
        }
        while (!leases.Resume.IsEmpty);
        for (var (locks, hasMore) = (new ListLocksRequest(), true); hasMore;)
        {
            var page = await GetAsync<ListLocksResponse>("Lock/List", locks);
            // A waiting claim becomes the holder by itself, so only the number of claims counts.
            foreach (var held in page.Locks)
                for (var n = 0UL; n < held.State.WaitingCount + (held.State.Holder is null ? 0UL : 1); n++)
                    _facts[$"claim {n + 1} of lock {held.Name}"] = true;
            (locks.After, hasMore) = (page.Locks.LastOrDefault()?.Name ?? "", page.More);
        }
    }

    private async Task<T> GetAsync<T>(string method, IMessage request) where T : class, new()
    {
        var response = _isIncomplete ? null : await call(method, request) as T;
        _isIncomplete = response is null;
        return response ?? new();
    }
}
