namespace KvStore.Raft;

/// <summary>The durable state from which a replica starts.</summary>
public sealed record RaftInitialState
{
    public required HardState HardState { get; init; }
    /// <summary>
    /// The last index, and its term, that a checkpoint or Raft snapshot covers. Both are 0 for a new group.
    /// </summary>
    public required LogIndex SnapshotIndex { get; init; }
    public required Term SnapshotTerm { get; init; }
    /// <summary>
    /// The configuration as of <see cref="SnapshotIndex"/>. For a new group, it lists the initial members and must be
    /// the same on every replica. For a replica that joins an existing group, it is <see cref="Configuration.Empty"/>.
    /// </summary>
    public required Configuration Configuration { get; init; }
    /// <summary>
    /// The last index that the state machine has applied, which is at least <see cref="SnapshotIndex"/>.
    /// </summary>
    public required LogIndex Applied { get; init; }
    /// <summary>
    /// The first index of each term among the applied entries after <see cref="SnapshotIndex"/>, in ascending order. It
    /// is set only if <see cref="Entries"/> omits the applied entries. Those entries are then available only from
    /// <see cref="Log"/> and must not include a configuration change.
    /// </summary>
    public IReadOnlyList<(LogIndex First, Term Term)>? AppliedTerms { get; init; }
    /// <summary>
    /// The contiguous durable entries after <see cref="SnapshotIndex"/>, or after <see cref="Applied"/> if
    /// <see cref="AppliedTerms"/> is set.
    /// </summary>
    public required IReadOnlyList<Entry> Entries { get; init; }
    public required ILogSource Log { get; init; }
    /// <summary>
    /// The longest <see cref="VoterPromise"/> that the replica may have sent before this start, under other settings.
    /// </summary>
    public TimeSpan EarlierPromise { get; init; }
    /// <summary>Extra time added to the first election timeout, so that a preferred replica is elected first.</summary>
    public TimeSpan FirstTimeoutExtra { get; init; }
}
