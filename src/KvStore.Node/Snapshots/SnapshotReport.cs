using KvStore.Raft;

namespace KvStore.Node.Snapshots;

/// <summary>The outcome of sending a Raft snapshot to a follower.</summary>
internal sealed record SnapshotReport(ReplicaId To, SnapshotOutcome Outcome, LogIndex Index);

/// <summary>A received Raft snapshot that the replica has installed.</summary>
internal sealed record InstalledSnapshot(SnapshotMetadata Metadata, ReplicaId From, Term SenderTerm,
    ulong GroupTimeMicroseconds);
