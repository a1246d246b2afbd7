using KvStore.Node.Disk;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// A unit of work for a replica loop. Only the factory methods know which payload belongs to which kind.
/// </summary>
internal readonly struct LoopInput
{
    private readonly object? _subject;
    private readonly ulong _number;

    private LoopInput(LoopInputKind kind, GroupReplica? replica, object? subject = null, ulong number = 0) =>
        (Kind, Replica, _subject, _number) = (kind, replica, subject, number);

    public LoopInputKind Kind { get; }
    /// <summary>The replica that the input is for, or null if it is for the whole loop.</summary>
    public GroupReplica? Replica { get; }

    /// <summary>Adds a replica to the loop.</summary>
    public static LoopInput Add(ReplicaDriver driver) => new(LoopInputKind.Add, driver.Replica, driver);
    public ReplicaDriver Driver => (ReplicaDriver)_subject!;

    public static LoopInput Propose(GroupReplica replica, WriteBatch batch) =>
        new(LoopInputKind.ProposeBatch, replica, batch);
    public WriteBatch Batch => (WriteBatch)_subject!;

    public static LoopInput Propose(GroupReplica replica, GroupProposal command) =>
        new(LoopInputKind.ProposeCommand, replica, command);
    public GroupProposal Command => (GroupProposal)_subject!;

    /// <summary>Requests a read index for a read.</summary>
    public static LoopInput Read(GroupReplica replica, ReadWaiter waiter) => new(LoopInputKind.Read, replica, waiter);
    public ReadWaiter Waiter => (ReadWaiter)_subject!;

    /// <summary>Delivers a frame, of which the loop handles only the messages of its own groups.</summary>
    public static LoopInput Received(PeerFrame frame, NodeId from) => new(LoopInputKind.Frame, null, frame, from.Value);
    public PeerFrame Frame => (PeerFrame)_subject!;

    /// <summary>Reports that frames to the node may have been lost.</summary>
    public static LoopInput Unreachable(NodeId node) => new(LoopInputKind.Unreachable, null, number: node.Value);

    /// <summary>Transfers the group's leadership to another node.</summary>
    public static LoopInput Transfer(GroupReplica replica, NodeId to) =>
        new(LoopInputKind.Transfer, replica, number: to.Value);
    /// <summary>The sender of a frame, the unreachable node, or the target of a transfer.</summary>
    public NodeId Node => new(_number);

    public static LoopInput TakeOver(GroupReplica replica, ForcedReconfiguration order) =>
        new(LoopInputKind.TakeOver, replica, order);
    public ForcedReconfiguration Order => (ForcedReconfiguration)_subject!;

    public static LoopInput CheckReplacement(GroupReplica replica, NodeReplacementCheck check) =>
        new(LoopInputKind.CheckReplacement, replica, check);
    public NodeReplacementCheck Check => (NodeReplacementCheck)_subject!;

    public static LoopInput CountCopies(GroupReplica replica, ReplicationCountRequest counting) =>
        new(LoopInputKind.CountCopies, replica, counting);
    public ReplicationCountRequest Counting => (ReplicationCountRequest)_subject!;

    public static LoopInput Durable(WalSubmission submission) => new(LoopInputKind.Durable, null, submission);
    public WalSubmission Submission => (WalSubmission)_subject!;

    public static LoopInput Applied(GroupReplica replica, LogIndex index) =>
        new(LoopInputKind.Applied, replica, number: index.Value);

    /// <summary>A checkpoint up to the index is durable and verified.</summary>
    public static LoopInput Checkpointed(GroupReplica replica, LogIndex index) =>
        new(LoopInputKind.Checkpointed, replica, number: index.Value);
    /// <summary>The applied index, or the index of the checkpoint.</summary>
    public LogIndex Index => new(_number);

    /// <summary>Reports that the replica has switched to the state of a snapshot.</summary>
    public static LoopInput SnapshotInstalled(GroupReplica replica, InstalledSnapshot installed) =>
        new(LoopInputKind.SnapshotInstalled, replica, installed);
    public InstalledSnapshot Installed => (InstalledSnapshot)_subject!;

    public static LoopInput SnapshotSent(GroupReplica replica, SnapshotReport report) =>
        new(LoopInputKind.SnapshotSent, replica, report);

    /// <summary>A snapshot stream was extended. The report has the index that the follower will reach.</summary>
    public static LoopInput SnapshotContinued(GroupReplica replica, SnapshotReport report) =>
        new(LoopInputKind.SnapshotContinued, replica, report);
    public SnapshotReport Report => (SnapshotReport)_subject!;

    /// <summary>A reader found corruption. The apply worker stops the replica, in order with its other jobs.</summary>
    public static LoopInput StoreCorrupt(GroupReplica replica, string what) =>
        new(LoopInputKind.StoreCorrupt, replica, what);

    /// <summary>
    /// Stops the replica from handling further messages, because it may have lost votes or log entries.
    /// </summary>
    public static LoopInput Outdated(GroupReplica replica, string reason) =>
        new(LoopInputKind.Outdated, replica, reason);
    public string Corruption => (string)_subject!;

    /// <summary>Reports that the apply worker has stopped the replica.</summary>
    public static LoopInput StopReplica(GroupReplica replica) => new(LoopInputKind.StopReplica, replica);

    /// <summary>The replica was removed and has stopped, so its log must be discarded.</summary>
    public static LoopInput ForgetReplica(GroupReplica replica) => new(LoopInputKind.ForgetReplica, replica);

    /// <summary>Starts the loop's part of a graceful shutdown.</summary>
    public static LoopInput BeginDrain(GracefulShutdown drain) => new(LoopInputKind.Drain, null, drain);
    public GracefulShutdown Drain => (GracefulShutdown)_subject!;
}

internal enum LoopInputKind
{
    Add, ProposeBatch, ProposeCommand, Read, Frame, Unreachable, Transfer, TakeOver, Durable, Applied, Checkpointed,
    SnapshotInstalled, SnapshotSent, SnapshotContinued, StoreCorrupt, Outdated, StopReplica, ForgetReplica,
    Drain, CheckReplacement, CountCopies,
}
