using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>
/// Access to a single key if End is null, and otherwise to [Key, End). An empty End means the end of the keyspace.
/// </summary>
internal readonly record struct KeyAccess(string Operation, KeyPermissions Rights, string Keyspace,
    ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? End = null)
{
    public const string LockOperation = "lock";
}
