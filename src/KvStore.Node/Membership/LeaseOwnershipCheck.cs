using System.Collections.Concurrent;
using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>
/// Asks a group whether it owns leases that keys in other groups may be attached to. The meta group's leader checks
/// this before it gives the group a weaker placement policy. A group that does not answer is assumed to own such
/// leases. Only the leader's loop calls this class.
/// </summary>
internal sealed class LeaseOwnershipCheck(GroupCalls calls)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);

    /// <summary>How long an answer is used, unless the map changes.</summary>
    private static readonly TimeSpan AnswerLifetime = TimeSpan.FromSeconds(5);

    /// <summary>The answer of each group, or null while it is awaited. Calls complete on another worker.</summary>
    private ConcurrentDictionary<GroupId, bool?> _answers = [];
    private (ulong Revision, MonotonicTime Until) _validity;

    /// <summary>Returns null until the group has answered or the call has failed.</summary>
    public bool? Owns(GroupId group, ClusterMap map, MonotonicTime now)
    {
        if (_validity.Revision != map.Revision || now >= _validity.Until)
            (_answers, _validity) = ([], (map.Revision, now + AnswerLifetime));
        var answers = _answers;
        if (answers.TryAdd(group, null))
            calls.ListRanges(group, now + CallTimeout, (_, result, error) => answers[group] =
                error is not null || !RangeList.Parser.ParseFrom(result.Response ?? []).OwnsNoSharedLeases);
        return answers[group];
    }
}
