using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>The holder of a key lock.</summary>
public sealed class KvLockHolder
{
    private readonly ReportedLock _lock;

    internal KvLockHolder(ReportedLock held) => _lock = held;

    /// <summary>One of <c>transaction</c>, <c>reservation</c>, <c>snapshot</c> and <c>turn</c>.</summary>
    public string Kind => _lock.Kind;

    /// <summary>The id, which is empty for a turn. A transaction's id begins with its coordinating group.</summary>
    public string Id => _lock.Id;

    /// <summary>The key that a call waited for, or the first key of a lock that is still held.</summary>
    public KvReportedKey Key => KvReportedKey.From(_lock.Key);

    /// <summary>
    /// The holder's user name. It is empty for an anonymous user, and null if no node knows the holder.
    /// </summary>
    public string? User => _lock.Owner?.User;

    /// <summary>The holder's IP address, or null if no node knows the holder.</summary>
    public string? Client => _lock.Owner?.Client;
}
