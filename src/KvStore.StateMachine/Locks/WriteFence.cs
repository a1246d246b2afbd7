namespace KvStore.StateMachine.Locks;

/// <summary>The lock that guards a write, and the fencing token with which the writer holds that lock.</summary>
public readonly record struct WriteFence(string Lock, ulong Token);
