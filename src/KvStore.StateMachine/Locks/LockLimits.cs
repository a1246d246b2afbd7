using System.Text;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// The limits for locks. They must never change, because apply checks them and all replicas must agree.
/// </summary>
public static class LockLimits
{
    /// <summary>The maximum length of a lock's name, in bytes of UTF-8.</summary>
    public const int NameBytesMax = 1024;
    public const int ValueBytesMax = 4096;
    public const int WaitingMax = 10_000;
    /// <summary>The limit on the total <see cref="LockRecord.Bytes"/> of all locks of one group.</summary>
    public const long TableBytesMax = 64L << 20;

    /// <summary>Returns why the lock name is invalid, or null if it is valid.</summary>
    public static string? ValidateName(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length == 0) return "the lock's name is empty";
        var bytes = Encoding.UTF8.GetByteCount(name);
        return bytes > NameBytesMax
            ? string.Create(System.Globalization.CultureInfo.InvariantCulture,
                $"the lock's name is {bytes} bytes long; the limit is {NameBytesMax}") : null;
    }
}
