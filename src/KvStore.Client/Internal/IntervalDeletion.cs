using KvStore.Client.Transactions;

namespace KvStore.Client.Internal;

/// <summary>
/// Deletes an interval of keys. Each non-empty colocation unit (the keys that share the prefix up to the first '/') is
/// deleted with one transaction. Keys without a '/' are deleted individually and concurrently. A unit that is too
/// large for one transaction, or for a node's memory, is left to <see cref="SteppedDeletion"/>.
/// </summary>
internal sealed class IntervalDeletion(IKvOperations keys, KvWriteOptions? options)
{
    private static readonly KvScanOptions NextKeys = new()
    {
        Content = KvScanContent.KeysOnly, Limit = 256, Isolation = KvScanIsolation.PerRange,
    };

    /// <summary>Whether all keys of an interval share the prefix up to the first '/'.</summary>
    private static bool IsInOneUnit(KvRange range) => Unit(range.Start) is { } unit && IsWithin(range, unit);

    /// <returns>The number of deleted keys.</returns>
    public async Task<long> DeleteAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (IsInOneUnit(range)) return await DeleteUnitAsync(range, cancellationToken).ConfigureAwait(false);
        var deleted = 0L;
        for (KvRange? left = range; left is { } rest;
             )
            (deleted, left) = await DeleteNextAsync(rest, deleted, cancellationToken).ConfigureAwait(false);
        return deleted;
    }

    /// <summary>Deletes the next batch of keys without a '/', and then the colocation unit that follows them.</summary>
    /// <returns>The total number of keys deleted so far, and the remaining interval, or null if nothing
    /// remains.</returns>
    private async Task<(long Deleted, KvRange? Left)> DeleteNextAsync(KvRange range, long deleted,
        CancellationToken cancellationToken)
    {
        var alone = new List<KvBytes>();
        KvRange? unit = null;
        var left = range;
        await foreach (var entry in keys.ScanAsync(range, NextKeys, cancellationToken).ConfigureAwait(false))
        {
            unit = Unit(entry.Key);
            if (unit is not null) break;
            alone.Add(entry.Key);
            left = left with { Start = KvRange.Single(entry.Key).End };
        }
        var results =
            await Task.WhenAll(alone.Select(key => keys.DeleteAsync(key, options, cancellationToken).AsTask()))
                .ConfigureAwait(false);
        deleted += results.Count(result => result.Existed);
        if (unit is not { } several) return (deleted, alone.Count == NextKeys.Limit ? left : null);
        var part = new KvRange(Later(left.Start, several.Start), IsWithin(left, several) ? left.End : several.End);
        deleted += await DeleteUnitAsync(part, cancellationToken).ConfigureAwait(false);
        return (deleted, part.End == range.End ? null : range with { Start = part.End });
    }

    private async Task<long> DeleteUnitAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (range.Start.Memory.Span.SequenceCompareTo(range.End.Memory.Span) >= 0) return 0;
        try
        {
            return await DeleteAtomicallyAsync(range, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e) when (SteppedDeletion.LacksMemory(e) || e is KvInvalidArgumentException)
        {
            // If the number of keys has not caused the error, the first step fails with it too, or there is no step.
            var deleted =
                await new SteppedDeletion(keys, options).DeleteAsync(range, cancellationToken).ConfigureAwait(false);
            if (deleted == 0 && !SteppedDeletion.LacksMemory(e)) throw;
            return deleted;
        }
    }

    private async Task<long> DeleteAtomicallyAsync(KvRange range, CancellationToken cancellationToken)
    {
        var result =
            await keys.Transaction().Then(KvOperation.Delete(range)).CommitAsync(options, cancellationToken)
                .ConfigureAwait(false);
        return result.Delete(0).Deleted;
    }

    /// <summary>
    /// Returns the key's colocation unit: the keys with the same prefix up to and including the first '/'. Returns null
    /// if the key has no '/', and so is a unit by itself.
    /// </summary>
    private static KvRange? Unit(KvBytes key)
    {
        var slash = key.Memory.Span.IndexOf((byte)'/');
        return slash < 0 ? null : KvRange.Prefix(new KvBytes(key.Memory[..(slash + 1)]));
    }

    /// <summary>Whether an interval that starts in a colocation unit also ends in that unit.</summary>
    private static bool IsWithin(KvRange range, KvRange unit) =>
        range.End.Length > 0 && range.End.Memory.Span.SequenceCompareTo(unit.End.Memory.Span) <= 0;

    private static KvBytes Later(KvBytes a, KvBytes b) => a.Memory.Span.SequenceCompareTo(b.Memory.Span) > 0 ? a : b;
}
