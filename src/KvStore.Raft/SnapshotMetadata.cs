namespace KvStore.Raft;

/// <summary>
/// Describes a Raft snapshot or checkpoint: the last entry that it covers, and the configuration at that entry.
/// </summary>
public sealed record SnapshotMetadata(LogIndex Index, Term Term, Configuration Configuration);
