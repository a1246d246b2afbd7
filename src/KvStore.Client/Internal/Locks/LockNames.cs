using Grpc.Core;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;
using Microsoft.Extensions.Logging;
using IndexesClient = KvStore.Protocol.V1.Indexes.IndexesClient;

namespace KvStore.Client.Internal.Locks;

/// <summary>Determines the lock scope of a client and its views, and warns once about it. Thread-safe.</summary>
internal sealed class LockNames(ILogger log)
{
    private int _hasWarnedOfSharing, _hasWarnedOfOverride, _hasWarnedOfDenial;

    /// <summary>
    /// Whether all clients of the default keyspace use the same lock names, whatever their settings are. A keyspace
    /// that does not exist shares its locks.
    /// </summary>
    /// <exception cref="KvException">No node returned the cluster map.</exception>
    public static async ValueTask<bool> IsScopeFixedAsync(KvClient client, CancellationToken cancellationToken)
    {
        var (keyspace, topology) = (client.Options.DefaultKeyspace, client.Dispatcher.Topology);
        if (keyspace == "default") return true;
        // The view of an HTTP request already has the current map of its node.
        if (client.Dispatcher.Connections.Only is not null && topology.OwnsLocks(keyspace) is { } owns) return owns;
        return await new RetryingCalls(client).RepeatAsync(telemetry: null, $"lock scope of keyspace '{keyspace}'",
            new LockCalls(client).GroupOf(""), client.Options.Timeout,
            (node, options) => OwnsLocksAsync(keyspace, topology, node, options), cancellationToken,
            outcomeOfLostAnswer: KvOutcome.NotApplied).ConfigureAwait(false);
    }

    /// <param name="client">The client or view.</param>
    /// <param name="name">The lock that a warning names.</param>
    /// <param name="cancellationToken">Cancels the wait for the cluster map.</param>
    /// <exception cref="KvException">No node returned the cluster map.</exception>
    public async ValueTask<LockNamespace> ResolveAsync(KvClient client, string name,
        CancellationToken cancellationToken)
    {
        if (client.Options.LockScope == KvLockScope.Keyspace
            || await IsScopeFixedAsync(client, cancellationToken).ConfigureAwait(false))
            return LockNamespace.Of(client, KvLockScope.Keyspace);
        WarnIfShared(client, name);
        return LockNamespace.Of(client, KvLockScope.Cluster);
    }

    /// <summary>Returns the namespace for the scope that a queue or a scheduler has recorded in a key.</summary>
    public LockNamespace Adopt(KvClient client, string key, KvLockScope recorded)
    {
        if (client.Options.LockScope is { } own && own != recorded)
        {
            if (Interlocked.Exchange(ref _hasWarnedOfOverride, 1) == 0)
                Log.LockScopeOverridden(log, own, recorded, client.Prefix + key);
        }
        else if (recorded == KvLockScope.Cluster)
        {
            WarnIfShared(client, key[..(key.LastIndexOf('/') + 1)] + "jobs/");
        }
        return LockNamespace.Of(client, recorded);
    }

    /// <summary>Returns the namespace for a worker that may not use the key of the recorded scope.</summary>
    public LockNamespace KeepOwn(KvClient client, string key)
    {
        if (Interlocked.Exchange(ref _hasWarnedOfDenial, 1) == 0) Log.LockScopeDenied(log, client.Prefix + key);
        return LockNamespace.Of(client, client.Options.LockScope ?? KvLockScope.Cluster);
    }

    /// <summary>
    /// Asks a node each time, because a keyspace can be dropped and created again with another setting. A node may not
    /// have learned of a new keyspace yet, so only the meta group can show that a keyspace does not exist.
    /// </summary>
    private static async Task<bool> OwnsLocksAsync(string keyspace, TopologySource topology, CallInvoker node,
        CallOptions options)
    {
        var cluster = new Cluster.ClusterClient(node);
        try
        {
            var revision = topology.Current.Revision;
            if (topology.OwnsLocks(keyspace) is { } cached
                && (await cluster.ProbeAsync(new(), options).ConfigureAwait(false)).MapRevision <= revision)
                return cached;
            _ = topology.RefreshAsync();
            if (await ReadAsync().ConfigureAwait(false) is { } owns) return owns;
            // Every user may list indexes, and the node first catches up with the meta group.
            await new IndexesClient(node).ListAsync(new() { Keyspace = keyspace }, options).ConfigureAwait(false);
            return await ReadAsync().ConfigureAwait(false)
                ?? throw new RpcException(new Status(StatusCode.Unavailable, "the node's cluster map is outdated"));
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.NotFound or StatusCode.Unimplemented)
        {
            // The keyspace does not exist, or the node's release has no keyspaces with their own locks. A proxy's
            // 404 also has the second code, so only a node's map may decide.
            return await ReadAsync().ConfigureAwait(false) ?? false;
        }

        async Task<bool?> ReadAsync() => (await cluster.GetMapAsync(new(), options).ConfigureAwait(false))
            .Keyspaces.FirstOrDefault(each => each.Name == keyspace)?.OwnLocks;
    }

    private void WarnIfShared(KvClient client, string name)
    {
        if (client.Options.LockScope is null && Interlocked.Exchange(ref _hasWarnedOfSharing, 1) == 0)
            Log.LockShared(log, client.Prefix + name, client.Options.DefaultKeyspace);
    }
}
