namespace KvStore.StateMachine.Users;

/// <summary>What may be done with keys. Persisted numbers.</summary>
[Flags]
internal enum KeyRights : uint { None = 0, Read = 1, Write = 2, ReadWrite = Read | Write }
