using KvStore.Client.Transactions;

namespace KvStore.Client.Internal;

/// <summary>Deletes an interval of any size with many short transactions, called steps.</summary>
/// <remarks>
/// Each step lists some keys, and deletes the interval from the first to the last of them. It needs no knowledge of
/// ranges and leaves no state, so splits and moves do not matter, and a repeated deletion continues an interrupted one.
/// <para>
/// The remaining interval only shrinks, and the steps take keys from its two ends in turn. A writer of ascending keys
/// could stay ahead of the lower end forever, but the upper end passes it. The reverse holds for descending keys.
/// </para>
/// <para>
/// A step that is refused for its index entries or for a node's memory is repeated with a quarter of its keys. The
/// steps then grow again, but slowly, because a refusal costs the node as much time as the largest possible step.
/// </para>
/// </remarks>
internal sealed class SteppedDeletion(IKvOperations keys, KvWriteOptions? options)
{
    /// <summary>The most keys in one step. A node admits 1,000 short keys even if it has no free memory.</summary>
    public int StepKeysMax { get; init; } = 1000;

    public static bool LacksMemory(KvException e) => e is { Reason: KvErrorReason.MemoryFull, OutcomeUnknown: false };

    /// <returns>The number of deleted keys.</returns>
    public async Task<long> DeleteAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (range.End.Length > 0 && range.End.Span.SequenceCompareTo(range.Start.Span) < 0)
            throw new KvInvalidArgumentException("delete: the end of the interval is before its start");

        var rest = KeyIntervals.Copy(range);
        var stepKeys = StepKeysMax;
        var order = KvScanOrder.Ascending;
        var deleted = 0L;

        while (await ListAsync(rest, stepKeys, order, cancellationToken).ConfigureAwait(false) is { } step)
        {
            try
            {
                deleted += await DeleteStepAsync(step.Interval, cancellationToken).ConfigureAwait(false);
            }
            catch (KvException e) when (LacksMemory(e) && step.Count > 1)
            {
                stepKeys = Math.Max(step.Count / 4, 1);
                continue;
            }

            if (step.Count < stepKeys) break;
            var isAscending = order == KvScanOrder.Ascending;
            rest = isAscending ? rest with { Start = step.Interval.End } : rest with { End = step.Interval.Start };
            order = isAscending ? KvScanOrder.Descending : KvScanOrder.Ascending;
            stepKeys = Math.Min(stepKeys + stepKeys / 16 + 1, StepKeysMax);
        }
        return deleted;
    }

    /// <summary>Returns the step for the keys at one end of the interval, or null if it has no keys.</summary>
    private async Task<Step?> ListAsync(KvRange rest, int limit, KvScanOrder order, CancellationToken cancellationToken)
    {
        var scan = new KvScanOptions
        {
            Content = KvScanContent.KeysOnly,
            Isolation = KvScanIsolation.PerRange,
            Limit = limit,
            Order = order,
            Timeout = options?.Timeout,
        };
        var listed = new List<KvBytes>();
        await foreach (var entry in keys.ScanAsync(rest, scan, cancellationToken).ConfigureAwait(false))
            listed.Add(entry.Key);
        if (listed.Count == 0) return null;

        if (order == KvScanOrder.Descending) listed.Reverse();
        return new Step(new KvRange(listed[0], KvRange.Single(listed[^1]).End), listed.Count);
    }

    private async Task<long> DeleteStepAsync(KvRange interval, CancellationToken cancellationToken)
    {
        var result = await keys.Transaction().Then(KvOperation.Delete(interval)).CommitAsync(options, cancellationToken)
            .ConfigureAwait(false);
        return result.Delete(0).Deleted;
    }

    private readonly record struct Step(KvRange Interval, int Count);
}
