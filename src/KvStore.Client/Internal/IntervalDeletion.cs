using KvStore.Client.Transactions;

namespace KvStore.Client.Internal;

/// <summary>
/// Deletes an interval of keys. Each non-empty colocation unit (the keys that share the prefix up to the first '/') is
/// deleted with one transaction. Keys without a '/' are deleted individually and concurrently. A unit is deleted in
/// several smaller transactions, called pieces, in two cases: if it is too large for one transaction, which can happen
/// if its prefix is spread or its keyspace may be split at any key, or if a node has too little memory to delete it at
/// once.
/// </summary>
internal sealed class IntervalDeletion(IKvOperations keys, KvWriteOptions? options)
{
    private static readonly KvScanOptions NextKeys = new() { Content = KvScanContent.KeysOnly, Limit = 256 };

    /// <summary>
    /// The number of keys that one transaction deletes when an interval is deleted in pieces. It is a twentieth of the
    /// number of keys that the nodes allow a transaction to examine.
    /// </summary>
    public int PieceKeys { get; init; } = 50_000;

    /// <returns>The number of deleted keys.</returns>
    public async Task<long> DeleteAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (Unit(range.Start) is { } unit && IsWithin(range, unit))
            return await DeleteUnitAsync(range, cancellationToken).ConfigureAwait(false);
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
        catch (KvException e) when (LacksMemory(e) || (e is KvInvalidArgumentException && IsDivisible(range)))
        {
            // Retry in smaller pieces. If the error was not caused by the number of keys, the first piece fails with
            // the same error.
            return await DeleteInPiecesAsync(range, cancellationToken).ConfigureAwait(false);
        }
    }

    private static bool LacksMemory(KvException e) => e is { Reason: KvErrorReason.MemoryFull, OutcomeUnknown: false };

    private bool IsDivisible(KvRange range) =>
        (keys is KvClient client ? client.Keyspace(client.Options.DefaultKeyspace) : keys as KvKeyspace)
            ?.IsDivisible(range) == true;

    /// <summary>Deletes an interval in key order, in pieces that shrink if a node lacks memory for them.</summary>
    public async Task<long> DeleteInPiecesAsync(KvRange range, CancellationToken cancellationToken)
    {
        var (pieceKeys, deleted) = (PieceKeys, 0L);
        while (true)
        {
            var scan = NextKeys with { Limit = pieceKeys + 1 };
            var (count, next) = (0, default(KvBytes));
            await foreach (var entry in keys.ScanAsync(range, scan, cancellationToken).ConfigureAwait(false))
                (count, next) = (count + 1, entry.Key);
            var isLast = count <= pieceKeys;
            try
            {
                deleted += await DeleteAtomicallyAsync(isLast ? range : range with { End = next }, cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (KvException e) when (LacksMemory(e) && Math.Min(count, pieceKeys) > 1)
            {
                pieceKeys = Math.Max(1, count / 4);
                continue;
            }
            if (isLast) return deleted;
            range = range with { Start = next };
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
