using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Transactions;

/// <summary>The revision that a range had while shared key locks kept writers away.</summary>
public readonly record struct RevisionUnderSharedLocks(RangeDescriptor Range, Revision Revision);
