namespace KvStore.Raft;

/// <summary>
/// The result of a proposal. If it was accepted, <see cref="Index"/> and <see cref="Term"/> identify the new entry.
/// </summary>
public readonly record struct ProposeResult(ProposeStatus Status, LogIndex Index, Term Term, string? Reason = null);
