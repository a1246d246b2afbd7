using KvStore.Node.Peer;
using KvStore.Raft;
using Completion = System.Action<
    KvStore.Raft.LogIndex, KvStore.StateMachine.Commands.CommandResult, KvStore.Node.NodeError?>;

namespace KvStore.Node.Calls;

/// <summary>
/// The queries that a node sends to other nodes. Each travels as a <see cref="RangeCheck"/> and writes no log entry.
/// They are thread-safe, and complete like <see cref="GroupCalls.Call"/>.
/// </summary>
internal static class GroupQueries
{
    /// <summary>
    /// Reads a range's revision, and checks whether the intervals are unchanged since an earlier revision.
    /// </summary>
    public static void CheckRange(this GroupCalls calls, GroupId group, RangeCheck check, MonotonicTime deadline,
        Completion completed) => calls.Query(group, check, deadline, completed);

    /// <summary>The response is a list of the ranges that the group owns.</summary>
    public static void ListRanges(this GroupCalls calls, GroupId group, MonotonicTime deadline, Completion completed) =>
        calls.Query(group, new RangeCheck { RangesOfGroup = group.Value }, deadline, completed);

    /// <summary>The response is the group's <see cref="GroupStatistics"/>.</summary>
    public static void ReadStatistics(this GroupCalls calls, GroupId group, MonotonicTime deadline,
        Completion completed) =>
        calls.Query(group, new RangeCheck { StatisticsOfGroup = group.Value }, deadline, completed);

    /// <summary>
    /// Reads the retention holds that a new keyspace inherits. The response carries them in a keyspace origin message.
    /// </summary>
    public static void ReadInheritedHolds(this GroupCalls calls, GroupId group, MonotonicTime deadline,
        Completion completed) =>
        calls.Query(group, new RangeCheck { InheritedHoldsOfGroup = group.Value }, deadline, completed);

    /// <summary>Reads the revision of the meta group's cluster map linearizably.</summary>
    public static void ReadMapRevision(this GroupCalls calls, MonotonicTime deadline, Completion completed) =>
        calls.Query(GroupId.Meta, new RangeCheck { MapRevisionOfLeader = true }, deadline, completed);

    /// <summary>Waits until the given node's cluster map has reached the revision.</summary>
    public static void AwaitMapRevision(this GroupCalls calls, NodeId node, ulong revision, MonotonicTime deadline,
        Completion completed) =>
        calls.QueryNode(node, new RangeCheck { AwaitedMapRevision = revision }, deadline, completed);

    /// <summary>
    /// Asks how many voters have stored a committed entry. The response is a <see cref="CopyCount"/>. A leader that
    /// runs release 0.3.0 does not know this query, so it responds with its list of ranges and leaves the result's flag
    /// unset.
    /// </summary>
    public static void CountCopies(this GroupCalls calls, GroupId group, LogIndex index, MonotonicTime deadline,
        Completion completed) => calls.Query(
        group, new RangeCheck { CopiesOfEntry = index.Value, RangesOfGroup = group.Value }, deadline, completed);
}
