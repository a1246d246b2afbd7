using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Cli.Commands;

/// <summary>
/// Deletes the keys of an interval: in one atomic step when a transaction may take in all of them, else one colocation
/// unit after the other (the keys with the same prefix up to the first '/'; a key without one is alone), each of them
/// atomically.
/// </summary>
internal sealed class RangeDeletion(KvClient client, KvWriteOptions write)
{
    private const int KeysAtOnce = 256;
    /// <summary>Before every other key: a transaction has to name one.</summary>
    private static readonly KvBytes First = new byte[] { 0 };

    /// <summary>How many keys are deleted so far.</summary>
    public long Deleted { get; private set; }

    public async Task RunAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (range.Start.Length == 0) range = range with { Start = First };
        try
        {
            await DeleteUnitAsync(range, cancellationToken).ConfigureAwait(false);
        }
        catch (KvNotColocatedException)
        {
            for (KvRange? rest = range; rest is { } next;
                 )
                rest = await DeleteFirstUnitAsync(next, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Deletes the keys that are alone up to the first unit of several, and that unit.</summary>
    /// <returns>What is behind it; null: nothing.</returns>
    private async Task<KvRange?> DeleteFirstUnitAsync(KvRange range, CancellationToken cancellationToken)
    {
        var alone = new List<KvBytes>();
        await foreach (var entry in client.ScanAsync(range, new KvScanOptions { Content = KvScanContent.KeysOnly },
            cancellationToken).ConfigureAwait(false))
        {
            var slash = entry.Key.Memory.Span.IndexOf((byte)'/');
            if (slash < 0)
            {
                alone.Add(entry.Key);
                if (alone.Count == KeysAtOnce) await DeleteAloneAsync(alone, cancellationToken).ConfigureAwait(false);
                continue;
            }
            await DeleteAloneAsync(alone, cancellationToken).ConfigureAwait(false);
            var end = KvRange.Prefix(entry.Key.Memory[..(slash + 1)]).End;
            var isLast = range.End.Length > 0 && range.End.Memory.Span.SequenceCompareTo(end.Memory.Span) <= 0;
            await DeleteUnitAsync(new KvRange(entry.Key, isLast ? range.End : end), cancellationToken)
                .ConfigureAwait(false);
            return isLast ? null : range with { Start = end };
        }
        await DeleteAloneAsync(alone, cancellationToken).ConfigureAwait(false);
        return null;
    }

    private async Task DeleteUnitAsync(KvRange range, CancellationToken cancellationToken)
    {
        try
        {
            var result =
                await client.Transaction().Then(KvOperation.Delete(range)).CommitAsync(write, cancellationToken)
                    .ConfigureAwait(false);
            Deleted += result.Results.OfType<KvDeleteResult>().Sum(one => one.Deleted);
        }
        catch (KvInvalidArgumentException) when (range.End.Length == 0
            || range.Start.Span.SequenceCompareTo(range.End.Span) < 0)
        {
            // The keys may be too many for one transaction. The SDK deletes them in steps where the sharding allows
            // that, and otherwise fails in the same way.
            Deleted += await client.DeleteAsync(range, write, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task DeleteAloneAsync(List<KvBytes> keys, CancellationToken cancellationToken)
    {
        var results =
            await Task.WhenAll(keys.Select(key => client.DeleteAsync(key, write, cancellationToken).AsTask()))
                .ConfigureAwait(false);
        Deleted += results.Count(one => one.Existed);
        keys.Clear();
    }
}
