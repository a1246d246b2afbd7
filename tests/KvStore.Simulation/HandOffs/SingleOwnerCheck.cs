using System.Text;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.Simulation.Checks;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Simulation.HandOffs;

/// <summary>
/// Checks that every key has one owner at all times. No two open ranges may contain the same key, and every key must be
/// in some range, even if that range is closed for a hand-off. The check runs after every worker iteration, and takes
/// each group's ranges from the replica that has applied the most entries.
/// </summary>
internal sealed class SingleOwnerCheck(Findings findings)
{
    public const string Name = "one owner per key";

    private readonly SortedDictionary<GroupId, GroupState> _groups = [];

    /// <summary>
    /// Whether the ranges have ever covered the whole keyspace. Gaps are allowed until then, because the initial ranges
    /// are created one after the other.
    /// </summary>
    private bool _wasComplete;

    private sealed record GroupState(LogIndex Applied, OwnedRanges Owned, bool IsInHandOff);

    /// <summary>
    /// Records the ranges that the replica owns, unless its group was already observed at the same or a later log
    /// index. Returns the ranges if they have changed, and otherwise null.
    /// </summary>
    public OwnedRanges? Observe(GroupReplica replica)
    {
        if (replica.Machine is not { } machine) return null;
        var known = _groups.GetValueOrDefault(replica.Group);
        if (known is not null && machine.Applied <= known.Applied) return null;
        var (owned, handOffs) = (machine.Owned, machine.HandOffs);
        _groups[replica.Group] =
            new GroupState(machine.Applied, owned, handOffs.Outgoing is not null || handOffs.Incoming is not null);
        if (ReferenceEquals(owned, known?.Owned)) return null;
        Check([.. _groups.Values.SelectMany(group => group.Owned.All)
            .Where(range => range.Descriptor.Keyspace == KeyspaceId.Default)
            .OrderBy(range => StartOf(range.Descriptor), StringComparer.Ordinal)]);
        return owned;
    }

    public IEnumerable<string> Unfinished() =>
        _groups.Where(group => group.Value.IsInHandOff).Select(group => $"group {group.Key} is still in a hand-off");

    private void Check(List<OwnedRange> ranges)
    {
        var open = ranges.Where(range => !range.IsClosed).Select(range => range.Descriptor).ToList();
        foreach (var (lower, upper) in open.Zip(open.Skip(1)))
            if (lower.Contains(upper.Start.Span))
                findings.Report(Name, $"\"{StartOf(upper)}\" is served by range {lower.Id} in group {lower.Group} and "
                    + $"by range {upper.Id} in group {upper.Group}");
        // Look for a key that no range contains. It is enough to test the empty key and the end of each range, because
        // a gap can begin only there.
        var orphan = ranges.Select(range => range.Descriptor.End.ToArray()).Append([])
            .FirstOrDefault(key => !ranges.Any(range => range.Descriptor.Contains(key)));
        if (orphan is null) _wasComplete = true;
        else if (_wasComplete) findings.Report(Name, $"no group has the key \"{Encoding.UTF8.GetString(orphan)}\"");
    }

    private static string StartOf(RangeDescriptor range) => Encoding.UTF8.GetString(range.Start.Span);
}
