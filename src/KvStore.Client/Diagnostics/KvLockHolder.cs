using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>The holder of a key lock.</summary>
public sealed class KvLockHolder
{
    private readonly ReportedLock _lock;

    internal KvLockHolder(ReportedLock held) => _lock = held;

    /// <summary>
    /// The kind of holder: <c>transaction</c>, <c>reservation</c>, <c>snapshot</c> or <c>turn</c>. A turn is the
    /// leader's permission for one transaction to update a contended key next.
    /// </summary>
    public string Kind => _lock.Kind;

    /// <summary>
    /// The holder's id. It is empty if <see cref="Kind"/> is <c>turn</c>. A transaction's id begins with the group that
    /// coordinates the transaction.
    /// </summary>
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
