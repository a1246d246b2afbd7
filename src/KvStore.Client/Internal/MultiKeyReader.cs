using System.Runtime.ExceptionServices;
using KvStore.Client.Internal.Snapshots;

namespace KvStore.Client.Internal;

/// <summary>Reads many keys, from one snapshot or independently.</summary>
internal static class MultiKeyReader
{
    /// <summary>
    /// Reads one snapshot, unless the options need single gets. So does a foreign implementation of the operations,
    /// such as a fake, which cannot create a transaction.
    /// </summary>
    public static async Task<IReadOnlyList<KvEntry?>> GetAsync(IKvOperations keys, IEnumerable<KvBytes> many,
        KvReadOptions? options, CancellationToken cancellationToken)
    {
        List<KvBytes> wanted = [.. many.Select(key => (KvBytes)key.ToArray())];
        var hasDefaults = options is null or { Consistency: KvConsistency.Linearizable, Revision: 0 };

        var readsSnapshot = wanted.Count > 1 && hasDefaults && keys is KvClient or KvKeyspace;
        var read = readsSnapshot
            ? new SnapshotRead(keys, options?.Timeout, cancellationToken).ReadAsync(wanted)
            : GetEachAsync(keys, wanted, options, cancellationToken);
        return await read.ConfigureAwait(false);
    }

    /// <summary>Runs one get per key concurrently.</summary>
    private static async Task<IReadOnlyList<KvEntry?>> GetEachAsync(IKvOperations keys, IEnumerable<KvBytes> many,
        KvReadOptions? options, CancellationToken cancellationToken)
    {
        var reads = many.Select(key => keys.GetAsync(key, options, cancellationToken)).ToArray();
        var entries = new KvEntry?[reads.Length];
        ExceptionDispatchInfo? first = null;
        for (var i = 0; i < reads.Length; i++)
        {
            try
            {
                entries[i] = await reads[i].ConfigureAwait(false);
            }
            catch (Exception e)
            {
                // Keep the first error and continue, so that every read has been awaited before the error is rethrown.
                first ??= ExceptionDispatchInfo.Capture(e);
            }
        }
        first?.Throw();
        return entries;
    }
}
