using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Keyspaces;

/// <summary>
/// Runs on the meta group's leader. It adds up the sizes of the keyspaces that have a quota and several ranges, and
/// records in the cluster map whether each has reached its quota. A single range enforces the quota by itself. The
/// ranges of its indexes count towards a keyspace.
/// </summary>
internal sealed class QuotaMonitor(GroupCalls calls)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private MonotonicTime _next;

    public void Run(ClusterMap map, MonotonicTime now)
    {
        if (now < _next) return;
        var limited = map.Keyspaces.Where(keyspace => keyspace is { Quota.Bytes: > 0, Drop: null })
            .Select(keyspace => (Quota: keyspace.Quota!, Ranges: map.RangesWithIndexes(keyspace.Id)))
            .Where(each => each.Ranges.Count > 1 || each.Quota.Exceeded).ToList();
        if (limited.Count == 0) return;
        _next = now + Interval;
        var groups = limited.SelectMany(each => each.Ranges).Select(range => range.Group).Distinct().ToList();
        var (sizes, awaited) = (new Dictionary<(RangeId, ulong Epoch), long>(), groups.Count);
        // All callbacks run on the GroupCalls worker.
        foreach (var group in groups)
            calls.ReadStatistics(group, _next, (_, result, error) =>
            {
                if (error is null)
                    foreach (var range in GroupStatistics.Parser.ParseFrom(result.Response).Ranges)
                        sizes[(new RangeId(range.RangeId), range.Epoch)] = range.Bytes;
                if (--awaited > 0) return;
                foreach (var (quota, ranges) in limited) Judge(quota, ranges, sizes, now + 2 * Interval);
            });
    }

    /// <summary>
    /// Updates whether the keyspace has reached its quota. While a range has not reported, the sum is only a lower
    /// bound, so it cannot mark the keyspace as below its quota.
    /// </summary>
    private void Judge(KeyspaceQuota quota, List<RangeDescriptor> ranges, Dictionary<(RangeId, ulong), long> sizes,
        MonotonicTime deadline)
    {
        var bytes = (ulong)ranges.Sum(range => sizes.GetValueOrDefault((range.Id, range.Epoch)));
        var isComplete = ranges.TrueForAll(range => sizes.ContainsKey((range.Id, range.Epoch)));
        var isExceeded = ranges.Count > 1 && (bytes >= quota.Bytes || (quota.Exceeded && !isComplete));
        if (isExceeded == quota.Exceeded) return;
        var change = new KeyspaceQuota(quota) { Exceeded = isExceeded };
        // Ignore the result. If the change fails, the next quota check proposes it again.
        calls.Call(GroupId.Meta, KeyspaceProposals.ForMap(new() { SetKeyspaceQuota = change }), deadline,
            CallRetry.UntilAnswered, static (_, _, _) => { });
    }
}
