using System.Runtime.CompilerServices;

namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Reads the keys under a prefix, now and after each change. Each state is one snapshot, even over several ranges.
/// </summary>
internal static class PrefixSnapshots
{
    private static readonly KvScanOptions OneSnapshot = new() { Isolation = KvScanIsolation.Snapshot };

    /// <summary>
    /// Yields the current state and then a state after each change, until it is cancelled. Short-lived states may be
    /// skipped, and the same state may be yielded twice.
    /// </summary>
    public static async IAsyncEnumerable<Dictionary<string, KvEntry>> FollowAsync(IKvOperations keyspace,
        string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (true)
        {
            await using var watch =
                keyspace.WatchAsync(KvRange.Prefix(prefix), RestartableWatch.FromNow(KvWatchKinds.All),
                    cancellationToken)
                    .GetAsyncEnumerator(cancellationToken);
            Dictionary<string, KvEntry>? state = null;
            while (await watch.MoveNextUnlessCompactedAsync().ConfigureAwait(false))
            {
                if (state is not null && watch.Current.Events.All(happened => IsIn(state, happened))) continue;
                state = await ReadAsync(keyspace, prefix, cancellationToken).ConfigureAwait(false);
                yield return state;
            }
        }
    }

    /// <summary>Reads all entries under the prefix from one snapshot, indexed by key.</summary>
    public static async Task<Dictionary<string, KvEntry>> ReadAsync(IKvOperations keyspace, string prefix,
        CancellationToken cancellationToken)
    {
        var state = new Dictionary<string, KvEntry>(StringComparer.Ordinal);
        await foreach (var entry in keyspace.ScanAsync(KvRange.Prefix(prefix), OneSnapshot, cancellationToken)
            .ConfigureAwait(false))
            state[entry.KeyText] = entry;
        return state;
    }

    /// <summary>
    /// Whether the entries that were read are known to include the change that a watch event reports. If the event is a
    /// put of a key that is missing from the entries, it is unknown whether the put came before or after the read. The
    /// result is then false, and the entries must be read again.
    /// </summary>
    internal static bool IsIn(Dictionary<string, KvEntry> state, KvWatchEvent happened)
    {
        var there = state.TryGetValue(happened.KeyText, out var entry);
        return happened.Kind == KvWatchEventKind.Put
            ? there && entry.ModRevision >= happened.Revision : !there || entry.ModRevision > happened.Revision;
    }
}
