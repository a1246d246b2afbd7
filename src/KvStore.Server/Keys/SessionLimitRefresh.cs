using System.Collections.Concurrent;
using KvStore.Node.Time;
using KvStore.Node.Writes;
using KvStore.Raft;

namespace KvStore.Server.Keys;

/// <summary>
/// Keeps the size limit of a group's sessions current while it receives writes with idempotency keys. Only the command
/// that opens a session carries that limit, and clients of the HTTP API never send it. Thread-safe.
/// </summary>
internal sealed class SessionLimitRefresh(WritePath writes, ITimeSource time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly ConcurrentDictionary<GroupId, MonotonicTime> _due = [];

    /// <summary>Opens an unused session, unless this node has recently done so. It does not wait.</summary>
    public void RefreshIfDue(GroupId group)
    {
        var now = time.Now;
        if (_due.TryGetValue(group, out var due) && now < due) return;
        _due[group] = now + Interval;
        writes.OpenSession(group, now + Interval, (index, error) =>
        {
            if (error is not null) _due.TryRemove(group, out _);
        });
    }
}
