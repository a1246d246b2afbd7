using System.Text;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// Maps each lock to a key in the keyspace "system". The group that owns the key's range also owns the lock, and is
/// called the lock's home.
/// </summary>
public static class LockKeys
{
    public const string Prefix = "lock/";

    /// <summary>Returns the key that determines which group owns a lock.</summary>
    public static byte[] KeyOf(string name) => Encoding.UTF8.GetBytes(Prefix + name);
}
