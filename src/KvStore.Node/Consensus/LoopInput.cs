using KvStore.Node.Disk;
using KvStore.Node.Membership;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// One thing for a replica loop to do. Which kind holds what is said here alone, by the methods that make them.
/// </summary>
internal readonly struct LoopInput
{
    private readonly object? _subject;
    private readonly ulong _number;

    private LoopInput(LoopInputKind kind, GroupReplica? replica, object? subject = null, ulong number = 0) =>
        (Kind, Replica, _subject, _number) = (kind, replica, subject, number);

    public LoopInputKind Kind { get; }
    /// <summary>Whom it concerns; null: the whole loop.</summary>
    public GroupReplica? Replica { get; }

    /// <summary>A replica joins the loop.</summary>
    public static LoopInput Add(ReplicaDriver driver) => new(LoopInputKind.Add, driver.Replica, driver);
    public ReplicaDriver Driver => (ReplicaDriver)_subject!;

    public static LoopInput Propose(GroupReplica replica, WriteBatch batch) =>
        new(LoopInputKind.ProposeBatch, replica, batch);
    public WriteBatch Batch => (WriteBatch)_subject!;

    public static LoopInput Propose(GroupReplica replica, GroupProposal command) =>
        new(LoopInputKind.ProposeCommand, replica, command);
    public GroupProposal Command => (GroupProposal)_subject!;

    /// <summary>A read needs a read index.</summary>
    public static LoopInput Read(GroupReplica replica, ReadWaiter waiter) => new(LoopInputKind.Read, replica, waiter);
    public ReadWaiter Waiter => (ReadWaiter)_subject!;

    /// <summary>The loop takes the messages of its own groups.</summary>
    public static LoopInput Received(PeerFrame frame, NodeId from) => new(LoopInputKind.Frame, null, frame, from.Value);
    public PeerFrame Frame => (PeerFrame)_subject!;

    /// <summary>Frames to the node may have been lost.</summary>
    public static LoopInput Unreachable(NodeId node) => new(LoopInputKind.Unreachable, null, number: node.Value);

    /// <summary>A node shall lead the group instead of this one.</summary>
    public static LoopInput Transfer(GroupReplica replica, NodeId to) =>
        new(LoopInputKind.Transfer, replica, number: to.Value);
    /// <summary>Of a frame, an unreachable node, or a transfer.</summary>
    public NodeId Node => new(_number);

    public static LoopInput TakeOver(GroupReplica replica, TakeOver order) =>
        new(LoopInputKind.TakeOver, replica, order);
    public TakeOver Order => (TakeOver)_subject!;

    public static LoopInput CheckReplacement(GroupReplica replica, ReplacementCheck check) =>
        new(LoopInputKind.CheckReplacement, replica, check);
    public ReplacementCheck Check => (ReplacementCheck)_subject!;

    public static LoopInput Durable(WalSubmission submission) => new(LoopInputKind.Durable, null, submission);
    public WalSubmission Submission => (WalSubmission)_subject!;

    public static LoopInput Applied(GroupReplica replica, LogIndex index) =>
        new(LoopInputKind.Applied, replica, number: index.Value);

    /// <summary>A checkpoint up to the index was read back.</summary>
    public static LoopInput Checkpointed(GroupReplica replica, LogIndex index) =>
        new(LoopInputKind.Checkpointed, replica, number: index.Value);
    /// <summary>Of what was applied, or is in a checkpoint.</summary>
    public LogIndex Index => new(_number);

    /// <summary>The replica has switched to the state of a snapshot.</summary>
    public static LoopInput SnapshotInstalled(GroupReplica replica, InstalledSnapshot installed) =>
        new(LoopInputKind.SnapshotInstalled, replica, installed);
    public InstalledSnapshot Installed => (InstalledSnapshot)_subject!;

    public static LoopInput SnapshotSent(GroupReplica replica, SnapshotReport report) =>
        new(LoopInputKind.SnapshotSent, replica, report);

    /// <summary>The report says up to where the stream will bring the follower.</summary>
    public static LoopInput SnapshotContinued(GroupReplica replica, SnapshotReport report) =>
        new(LoopInputKind.SnapshotContinued, replica, report);
    public SnapshotReport Report => (SnapshotReport)_subject!;

    /// <summary>A reader found damage; the apply worker decides the order in which the replica stops.</summary>
    public static LoopInput StoreDamaged(GroupReplica replica, string what) =>
        new(LoopInputKind.StoreDamaged, replica, what);

    /// <summary>The replica may have lost votes or entries, and must not handle another message.</summary>
    public static LoopInput Outdated(GroupReplica replica, string reason) =>
        new(LoopInputKind.Outdated, replica, reason);
    public string Damage => (string)_subject!;

    /// <summary>The apply worker has stopped the replica.</summary>
    public static LoopInput StopReplica(GroupReplica replica) => new(LoopInputKind.StopReplica, replica);

    /// <summary>The replica was removed and has stopped: its log is to be forgotten.</summary>
    public static LoopInput ForgetReplica(GroupReplica replica) => new(LoopInputKind.ForgetReplica, replica);

    /// <summary>The loop takes part in it.</summary>
    public static LoopInput BeginDrain(Drain drain) => new(LoopInputKind.Drain, null, drain);
    public Drain Drain => (Drain)_subject!;
}

internal enum LoopInputKind
{
    Add, ProposeBatch, ProposeCommand, Read, Frame, Unreachable, Transfer, TakeOver, Durable, Applied, Checkpointed,
    SnapshotInstalled, SnapshotSent, SnapshotContinued, StoreDamaged, Outdated, StopReplica, ForgetReplica,
    Drain, CheckReplacement,
}
