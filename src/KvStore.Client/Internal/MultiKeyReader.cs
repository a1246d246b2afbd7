using System.Runtime.ExceptionServices;

namespace KvStore.Client.Internal;

/// <summary>Reads many keys concurrently.</summary>
internal static class MultiKeyReader
{
    public static async Task<IReadOnlyList<KvEntry?>> GetAsync(IKvOperations keys, IEnumerable<KvBytes> many,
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
