using Microsoft.Extensions.Logging;

namespace KvStore.Client.Internal.Locks;

/// <summary>Determines the lock scope of a client and its views, and warns once about it. Thread-safe.</summary>
internal sealed class LockNames(ILogger log)
{
    private int _hasWarnedOfSharing, _hasWarnedOfOverride, _hasWarnedOfDenial;

    /// <summary>Returns the scope of the client's locks, which may take a call to the cluster.</summary>
    /// <exception cref="KvException">The keyspace could not be read.</exception>
    public static async ValueTask<KvLockScope> ScopeOfAsync(KvClient client, CancellationToken cancellationToken) =>
        client.Options.LockScope == KvLockScope.Keyspace
        || (await LockKeyspace.ReadAsync(client, cancellationToken).ConfigureAwait(false)).IsScopeFixed
            ? KvLockScope.Keyspace : KvLockScope.Cluster;

    /// <param name="client">The client or view.</param>
    /// <param name="name">The lock that a warning names.</param>
    /// <param name="cancellationToken">Cancels the read of the keyspace.</param>
    /// <exception cref="KvException">The keyspace could not be read.</exception>
    public async ValueTask<LockNamespace> ResolveAsync(KvClient client, string name,
        CancellationToken cancellationToken)
    {
        var scope = await ScopeOfAsync(client, cancellationToken).ConfigureAwait(false);
        if (scope == KvLockScope.Cluster) WarnIfShared(client, name);
        return LockNamespace.Of(client, scope);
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

    private void WarnIfShared(KvClient client, string name)
    {
        if (client.Options.LockScope is null && Interlocked.Exchange(ref _hasWarnedOfSharing, 1) == 0)
            Log.LockShared(log, client.Prefix + name, client.Options.DefaultKeyspace);
    }
}
