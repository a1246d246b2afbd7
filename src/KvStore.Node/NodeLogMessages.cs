using KvStore.Raft;
using Microsoft.Extensions.Logging;

namespace KvStore.Node;

/// <summary>Every log message of the node.</summary>
internal static partial class NodeLogMessages
{
    [LoggerMessage(1, LogLevel.Critical, "Worker {Worker} failed, so the node is stopping")]
    public static partial void Failed(ILogger logger, Exception exception, string worker);

    [LoggerMessage(2, LogLevel.Error,
        "Worker {Worker} also failed while the node was stopping after an earlier failure")]
    public static partial void FailedAgain(ILogger logger, Exception exception, string worker);

    [LoggerMessage(3, LogLevel.Information, "Node {Node} opened {Directory}: cluster {Cluster}, {Groups} groups")]
    public static partial void Opened(ILogger logger, NodeId node, string directory, string cluster, int groups);

    [LoggerMessage(4, LogLevel.Information,
        "Group {Group}: replica {Replica} is now {Role} in term {Term}, leader on node {Leader}")]
    public static partial void RoleChanged(ILogger logger, GroupId group, ReplicaId replica, RaftRole role, Term term,
        NodeId leader);

    [LoggerMessage(5, LogLevel.Error, "Group {Group}: replica {Replica} stopped: {Reason}")]
    public static partial void ReplicaStopped(ILogger logger, GroupId group, ReplicaId replica, string reason);

    [LoggerMessage(60, LogLevel.Error,
        "Group {Group}: replica {Replica} keeps running until it is repaired, but is corrupt: {Problem}")]
    public static partial void RecordCorrupt(ILogger logger, GroupId group, ReplicaId replica, string problem);

    [LoggerMessage(6, LogLevel.Information, "Group {Group}: created replica {Replica} in {Directory}")]
    public static partial void ReplicaCreated(ILogger logger, GroupId group, ReplicaId replica, string directory);

    [LoggerMessage(7, LogLevel.Information,
        "Group {Group}: checkpoint at index {Index} is complete; the log is retained from index {First}")]
    public static partial void Checkpointed(ILogger logger, GroupId group, LogIndex index, LogIndex first);

    [LoggerMessage(8, LogLevel.Information,
        "Group {Group}: sending a snapshot at index {Index} to replica {Replica} on node {Node}")]
    public static partial void SnapshotStarted(ILogger logger, GroupId group, LogIndex index, ReplicaId replica,
        NodeId node);

    [LoggerMessage(9, LogLevel.Information,
        "Group {Group}: the snapshot transfer to replica {Replica} has finished: {Outcome}")]
    public static partial void SnapshotEnded(ILogger logger, GroupId group, ReplicaId replica, string outcome);

    [LoggerMessage(10, LogLevel.Information, "Group {Group}: installed a snapshot at index {Index}")]
    public static partial void SnapshotInstalled(ILogger logger, GroupId group, LogIndex index);

    [LoggerMessage(21, LogLevel.Information, "Group {Group}: receiving a snapshot at index {Index}: {Progress}")]
    public static partial void SnapshotArriving(ILogger logger, GroupId group, LogIndex index, string progress);

    [LoggerMessage(172, LogLevel.Warning, "Group {Group}: cannot send a snapshot to replica {Replica}: {Reason}")]
    public static partial void SnapshotNotSent(ILogger logger, GroupId group, ReplicaId replica, string reason);

    [LoggerMessage(11, LogLevel.Warning, "Group {Group}: refused a snapshot chunk: {Reason}")]
    public static partial void SnapshotRefused(ILogger logger, GroupId group, string reason);

    [LoggerMessage(12, LogLevel.Error,
        "Group {Group}: the state hash at index {Index} differs from that of replica {Other}")]
    public static partial void HashDiffers(ILogger logger, GroupId group, LogIndex index, ReplicaId other);

    [LoggerMessage(13, LogLevel.Warning, "Dropped a message of group {Group} from node {Node}: {Reason}")]
    public static partial void MessageRefused(ILogger logger, GroupId group, NodeId node, string reason);

    [LoggerMessage(14, LogLevel.Warning,
        "Group {Group}: discarding the log, which ends at index {Last} and is superseded by the snapshot that was "
        + "installed at index {Index}")]
    public static partial void LogDiscarded(ILogger logger, GroupId group, LogIndex last, LogIndex index);

    [LoggerMessage(15, LogLevel.Information,
        "First contact with node {Node}: recorded the id of its data directory (incarnation)")]
    public static partial void PeerRecorded(ILogger logger, NodeId node);

    [LoggerMessage(16, LogLevel.Warning, "Group {Group}: a checkpoint was postponed for lack of disk space: {Reason}")]
    public static partial void CheckpointRefused(ILogger logger, GroupId group, string reason);

    [LoggerMessage(17, LogLevel.Warning,
        "Group {Group}: this node's clock advanced by at most {Ours} ms while the clock of node {Node} advanced by "
        + "{Theirs} ms. One of the clocks was paused or drifts by more than ClockDriftMaxFraction, so TTLs and "
        + "leases may be imprecise. Until it is restarted, this node ignores the setting LeaseReads")]
    public static partial void ClockWrong(ILogger logger, GroupId group, double ours, double theirs, NodeId node);

    [LoggerMessage(18, LogLevel.Warning, "Group {Group}: no leader for {Seconds:0.#} s")]
    public static partial void Leaderless(ILogger logger, GroupId group, double seconds);

    [LoggerMessage(19, LogLevel.Warning,
        "Still no leader in groups {Groups}, for up to {MinutesCount:0} minutes; {CampaignsCount} elections have "
        + "failed since the last report")]
    public static partial void StillLeaderless(ILogger logger, string groups, double minutesCount, int campaignsCount);

    [LoggerMessage(
        20, LogLevel.Information, "Group {Group}: replica {Replica} was removed from the group; deleting its files")]
    public static partial void ReplicaRemoved(ILogger logger, GroupId group, ReplicaId replica);

    [LoggerMessage(22, LogLevel.Warning,
        "Group {Group}: discarding log entries of the stopped replica {Replica}, because they would fill the disk. "
        + "A restart will no longer recover this replica")]
    public static partial void LogOfStopped(ILogger logger, GroupId group, ReplicaId replica);

    [LoggerMessage(40, LogLevel.Warning,
        "{Setting} was fixed at the first start: the value {First} remains in effect, and {Now} in the configuration "
        + "is ignored")]
    public static partial void SettingIsFixed(ILogger logger, string setting, string first, string now);

    [LoggerMessage(41, LogLevel.Warning,
        "PeerAddress of node {Node} was {First} at the first start and is {Now} in the configuration. The cluster id "
        + "is unchanged, and the new address is used")]
    public static partial void PeerMoved(ILogger logger, NodeId node, string first, string now);

    [LoggerMessage(42, LogLevel.Error,
        "The cluster rejected this node's new addresses, so clients are still directed to the old ones: {Reason}")]
    public static partial void AddressRefused(ILogger logger, string reason);

    [LoggerMessage(43, LogLevel.Warning,
        "This node serves no requests until the cluster version is {Version}, and the leader of the meta group has "
        + "refused to raise it: {Reason}")]
    public static partial void RaiseRefused(ILogger logger, uint version, string reason);

    [LoggerMessage(140, LogLevel.Warning,
        "The round trip to node {Node} takes {RoundTrip} ms, so the minimum election timeout of {Timeout} ms may cause "
        + "needless elections. Set ElectionTimeoutMinMilliseconds to at least {Needed} on every node")]
    public static partial void ElectionTimeoutShort(ILogger logger, NodeId node, long roundTrip, long timeout,
        long needed);

    [LoggerMessage(190, LogLevel.Error,
        "A request ({Operation}) failed with an unexpected {Type}. The node keeps running. Report this as a bug")]
    public static partial void RequestFailed(ILogger logger, Exception exception, string operation, string type);
}
