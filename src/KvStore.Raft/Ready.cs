namespace KvStore.Raft;

/// <summary>One batch of work for the host.</summary>
/// <remarks>
/// <list type="number">
/// <item>Send <see cref="Messages"/> at any time.</item>
/// <item>Make <see cref="HardState"/> durable, and then <see cref="Entries"/>. An entry replaces all stored entries at
/// and after its index.</item>
/// <item>Only after step 2, send <see cref="MessagesAfterSync"/>, and call <see cref="RaftNode.Persisted"/> and
/// <see cref="RaftNode.HardStatePersisted"/>.</item>
/// <item>At any time, apply <see cref="Committed"/> in order and call <see cref="RaftNode.Applied"/>.</item>
/// </list>
/// Several batches may be in progress, but they must become durable in the order in which they were taken. Each batch
/// that has entries needs its own call to Persisted, with its last entry. A message in MessagesAfterSync depends on the
/// hard state and entries of this batch and of all earlier batches, even if this batch has nothing to write. Sending
/// such a message before the sync is the most common bug in Raft implementations.
/// </remarks>
public sealed class Ready
{
    public HardState? HardState { get; init; }
    public IReadOnlyList<Entry> Entries { get; init; } = [];
    public IReadOnlyList<RaftMessage> Messages { get; init; } = [];
    public IReadOnlyList<RaftMessage> MessagesAfterSync { get; init; } = [];
    /// <summary>
    /// The entries to apply. They are committed and also durable on this replica, as reported through
    /// <see cref="RaftNode.Persisted"/>, so a checkpoint never covers an entry that is missing from the WAL.
    /// </summary>
    public IReadOnlyList<Entry> Committed { get; init; } = [];
    public IReadOnlyList<ReadState> ReadStates { get; init; } = [];
    /// <summary>
    /// The followers that need a Raft snapshot. The host streams a snapshot to each follower and then calls
    /// <see cref="RaftNode.ReportSnapshot"/>.
    /// </summary>
    public IReadOnlyList<ReplicaId> SnapshotsToSend { get; init; } = [];
    /// <summary>
    /// The snapshot that replaced the log, if an InstallSnapshot message was accepted. The log now starts after the
    /// snapshot. The host discards its stored log and switches its state machine to the snapshot.
    /// </summary>
    /// <remarks>
    /// The host must handle the snapshot before this batch's entries. Entries of earlier batches that are still being
    /// applied are obsolete.
    /// </remarks>
    public SnapshotMetadata? InstalledSnapshot { get; init; }
    public bool IsEmpty =>
        HardState is null && Entries.Count == 0 && Messages.Count == 0 && MessagesAfterSync.Count == 0
        && Committed.Count == 0 && ReadStates.Count == 0 && SnapshotsToSend.Count == 0 && InstalledSnapshot is null;
}
