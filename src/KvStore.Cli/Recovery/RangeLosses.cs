using KvStore.Client;

namespace KvStore.Cli.Recovery;

/// <summary>Finds the ranges that lose data in a recovery, based only on the reports of the surviving nodes.</summary>
/// <param name="map">The newest map of any survivor.</param>
/// <param name="plan">The recovery plan, which names the surviving replica that each group continues from.</param>
/// <param name="held">The ranges that each node has applied. A node that cannot list them has no entry.</param>
internal sealed class RangeLosses(KvClusterMap map, RecoveryPlan plan,
    IReadOnlyDictionary<ulong, IReadOnlyList<KvRangePlace>> held)
{
    /// <summary>The epoch of a range that has never been split, moved or merged.</summary>
    private const ulong FirstEpoch = 1;

    /// <summary>Returns sentences that together name every range that can lose data.</summary>
    /// <param name="showKey">Formats a bound of a range.</param>
    public IEnumerable<string> Describe(Func<KvBytes, string> showKey)
    {
        foreach (var step in plan.Steps.Where(step => !step.IsStuck))
        {
            var ranges = map.Ranges.Where(range => range.Group == step.Group).OrderBy(range => range.Id).ToList();
            var missing = ranges.FindAll(range => MayBeMissing(range, step));
            foreach (var range in missing)
                yield return $"range {range.Id} (keyspace '{range.Keyspace}', from '{showKey(range.Keys.Start)}' to "
                    + (range.Keys.End.Span.IsEmpty ? "the end" : $"'{showKey(range.Keys.End)}'")
                    + ") can lose ALL its keys: " + (step.Replica is null ? $"group {step.Group} has no voter left"
                        : held.ContainsKey(step.Source)
                        ? $"the replica of group {step.Group} on node {step.Source} does not hold that range"
                        : $"it has been split or moved, and node {step.Source} cannot report whether it holds it");
            var ids = ranges.Except(missing).Select(range => range.Id).ToList();
            if (step.Node == 0 || ids.Count == 0) continue;
            yield return (ids.Count == 1 ? $"range {ids[0]} loses" : $"ranges {string.Join(", ", ids)} lose")
                + $" any writes that the replica of group {step.Group} on node {step.Node} has not received";
        }
    }

    private bool MayBeMissing(KvRangePlace range, RecoveryPlan.Step step)
    {
        if (step.Replica is null) return true;
        if (!held.TryGetValue(step.Source, out var own)) return step.Node != 0 && range.Epoch != FirstEpoch;
        // Do not count the range as lost in this case. A replica that restarts without a checkpoint and without a
        // quorum has not applied its log yet, so it lists no ranges even though the log may contain them.
        if (range.Epoch == FirstEpoch && step.Replica?.AppliedIndex == 0) return false;
        // Find the ranges of this group that may contain the keys, including ranges from before a split or merge.
        // Exclude an earlier epoch of the same range, because the range has left the group since that epoch.
        var here = own.Where(each => each.Group == step.Group && (each.Id != range.Id || each.Epoch >= range.Epoch));
        // Also look for newer ranges in all groups, because the cluster map may have missed a split, move or merge. In
        // that case, the map is later updated to the ranges that the groups actually store.
        var elsewhere = plan.Steps.SelectMany(other => (held.GetValueOrDefault(other.Source) ?? [])
            .Where(each => each.Group == other.Group && each.Epoch > range.Epoch));
        return !Cover([.. here.Concat(elsewhere).Where(each => each.Keyspace == range.Keyspace)], range.Keys);
    }

    private static bool Cover(List<KvRangePlace> parts, KvRange keys)
    {
        var next = keys.Start;
        while (parts.Find(part => IsInside(next, part.Keys)) is { } part)
        {
            next = part.Keys.End;
            if (next.Span.IsEmpty || !IsInside(next, keys)) return true;
        }
        return false;
    }

    private static bool IsInside(KvBytes key, KvRange keys) => key.Span.SequenceCompareTo(keys.Start.Span) >= 0
        && (keys.End.Span.IsEmpty || key.Span.SequenceCompareTo(keys.End.Span) < 0);
}
