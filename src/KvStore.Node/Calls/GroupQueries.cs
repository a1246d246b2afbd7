using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using Completion = System.Action<
    KvStore.Raft.LogIndex, KvStore.StateMachine.Commands.CommandResult, KvStore.Node.NodeError?>;

namespace KvStore.Node.Calls;

/// <summary>
/// The queries that a node sends to other nodes. Each travels as a <see cref="GroupQuery"/> and writes no log entry.
/// They are thread-safe, and complete like <see cref="GroupCalls.Call"/>.
/// </summary>
internal static class GroupQueries
{
    /// <summary>The response is a list of the ranges that the group owns.</summary>
    public static void ListRanges(this GroupCalls calls, GroupId group, MonotonicTime deadline, Completion completed) =>
        calls.Query(group, new GroupQuery { RangesOfGroup = group.Value }, deadline, completed);

    /// <summary>The response is the group's <see cref="GroupStatistics"/>.</summary>
    public static void ReadStatistics(this GroupCalls calls, GroupId group, MonotonicTime deadline,
        Completion completed) =>
        calls.Query(group, new GroupQuery { StatisticsOfGroup = group.Value }, deadline, completed);

    /// <summary>
    /// Reads the retention holds that a new keyspace inherits. The response carries them in a keyspace origin message.
    /// </summary>
    public static void ReadInheritedHolds(this GroupCalls calls, GroupId group, MonotonicTime deadline,
        Completion completed) =>
        calls.Query(group, new GroupQuery { InheritedHoldsOfGroup = group.Value }, deadline, completed);

    /// <summary>Reads the revision of the meta group's cluster map linearizably.</summary>
    public static void ReadMapRevision(this GroupCalls calls, MonotonicTime deadline, Completion completed) =>
        calls.QueryForClient(GroupId.Meta, new GroupQuery { MapRevisionOfLeader = true }, deadline, completed);

    /// <summary>Asks the group of a range whether the range's keyspace still exists.</summary>
    public static void CheckKeyspace(this GroupCalls calls, RangeDescriptor range, MonotonicTime deadline,
        Completion completed)
    {
        var query = new GroupQuery
        {
            KeyspaceCheck = new() { GroupId = range.Group.Value, KeyspaceId = range.Keyspace.Value },
        };
        calls.Query(range.Group, query, deadline, completed);
    }

    /// <summary>Waits until the given node's cluster map has reached the revision.</summary>
    public static void AwaitMapRevision(this GroupCalls calls, NodeId node, ulong revision, MonotonicTime deadline,
        Completion completed) =>
        calls.QueryNode(node, new GroupQuery { AwaitedMapRevision = revision }, deadline, completed);

    /// <summary>Asks one node for copies of records. The response is a <see cref="FetchedRecords"/>.</summary>
    public static void FetchRecords(this GroupCalls calls, NodeId node, RecordFetch fetch, MonotonicTime deadline,
        Completion completed) =>
        calls.QueryNode(node, new GroupQuery { RecordFetch = fetch }, deadline, completed);

    /// <summary>Asks one node for copies of log entries. The response is a <see cref="FetchedEntries"/>.</summary>
    public static void FetchEntries(this GroupCalls calls, NodeId node, EntryFetch fetch, MonotonicTime deadline,
        Completion completed) =>
        calls.QueryNode(node, new GroupQuery { EntryFetch = fetch }, deadline, completed);

    /// <summary>
    /// Asks how many voters have stored a committed entry. The response is a <see cref="CopyCount"/>. For a removed
    /// group, the result's flag is unset.
    /// </summary>
    public static void CountCopies(this GroupCalls calls, GroupId group, LogIndex index, MonotonicTime deadline,
        Completion completed) => calls.Query(
        group, new GroupQuery { CopiesOfEntry = index.Value, RangesOfGroup = group.Value }, deadline, completed);
}
