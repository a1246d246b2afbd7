namespace KvStore.StateMachine.Users;

/// <summary>The permissions on keys. The numeric values are persisted.</summary>
[Flags]
internal enum KeyPermissions : uint { None = 0, Read = 1, Write = 2, ReadWrite = Read | Write }
