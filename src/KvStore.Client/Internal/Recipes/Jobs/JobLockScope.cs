using KvStore.Client.Internal.Locks;
using KvStore.Client.Transactions;
using KvStore.Protocol.Queues;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// Makes all workers of a queue or a scheduler use the same lock names. If the keyspace leaves the scope to its
/// clients, the first worker records its own scope in a key, and later workers follow it.
/// </summary>
internal static class JobLockScope
{
    private const string Keyspace = HeldLocks.KeyspaceScope, Cluster = HeldLocks.ClusterScope;

    /// <summary>Returns the namespace of the jobs' locks, and records the client's scope if there is none.</summary>
    public static async Task<LockNamespace> AgreeAsync(KvClient client, LockKeyspace keyspace, string key)
    {
        if (keyspace.IsScopeFixed) return LockNamespace.Of(client, KvLockScope.Keyspace);
        try
        {
            return client.LockNames.Adopt(client, key, await ReadAsync(client, key).ConfigureAwait(false)
                ?? await RecordAsync(client, key).ConfigureAwait(false));
        }
        catch (KvPermissionDeniedException e) when (e.IsDeniedByRole)
        {
            // A role may permit exactly the keys that release 0.6.0 used.
            return client.LockNames.KeepOwn(client, key);
        }
    }

    /// <summary>Returns the scope that a worker has recorded, or null if there is none.</summary>
    public static async Task<KvLockScope?> ReadAsync(IKvClient client, string key,
        CancellationToken cancellationToken = default) =>
        await client.GetAsync(key, null, cancellationToken).ConfigureAwait(false) is { } entry ? Parse(entry) : null;

    public static string TextOf(KvLockScope scope) => scope == KvLockScope.Keyspace ? Keyspace : Cluster;

    private static async Task<KvLockScope> RecordAsync(KvClient client, string key)
    {
        var own = client.Options.LockScope ?? KvLockScope.Cluster;
        try
        {
            var result = await client.Transaction().When(KvCompare.Missing(key))
                .Then(KvOperation.Put(key, TextOf(own))).Else(KvOperation.Get(key))
                .CommitAsync(new KvWriteOptions { FailsWithoutSpace = true }).ConfigureAwait(false);
            return result.Succeeded ? own : Parse(result.Get(0).Entry!.Value);
        }
        catch (KvException e) when (e is KvQuotaExceededException
            or { Reason: KvErrorReason.DiskFull or KvErrorReason.MemoryFull })
        {
            // Completing jobs frees space, so the worker continues, and records the scope with a later job.
            return own;
        }
    }

    private static KvLockScope Parse(KvEntry entry) => entry.Value.ToString().Trim() switch
    {
        Keyspace => KvLockScope.Keyspace,
        Cluster => KvLockScope.Cluster,
        _ => throw new KvPreconditionFailedException(
            $"The key '{entry.KeyText}' must have the value {Keyspace} or {Cluster}. Correct it or delete it."),
    };
}
