using KvStore.Raft;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// A group that still accepts the token of a former lock holder. The group must remove that token before the lock's
/// next token is issued.
/// </summary>
internal readonly record struct PendingRemoval(string Lock, ulong Token, GroupId Group);
