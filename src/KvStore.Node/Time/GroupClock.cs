using KvStore.Raft;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;

namespace KvStore.Node.Time;

/// <summary>
/// Computes the group time, which is the timestamp of a group's next log entry (docs/internals/decisions/time.md). It
/// is the newest entry's time plus the monotonic time that has elapsed on this node since it appended or received that
/// entry.
/// </summary>
/// <remarks>
/// The clock reads no wall clock and no other node's clock, and does not advance while no node is running. Each message
/// from the leader also carries the group time and advances this clock as an entry does. Even in an idle group, a
/// follower therefore relies on its own clock only for the time since the last heartbeat. A restarted candidate learns
/// the time from vote responses.
/// </remarks>
internal sealed class GroupClock(ulong microseconds, MonotonicTime now)
{
    private ulong _microseconds = microseconds;
    private MonotonicTime _since = now;

    public ulong At(MonotonicTime now) =>
        _microseconds + (ulong)Math.Max(0, now.Nanoseconds - _since.Nanoseconds) / 1000;

    /// <summary>The time since the clock was last set. On a leader, this is the time since its newest entry.</summary>
    public TimeSpan Alone(MonotonicTime now) => now - _since;

    /// <summary>
    /// Advances the clock to the newest time in the entries that this replica has just appended or received.
    /// </summary>
    public void Observe(IReadOnlyList<Entry> entries, MonotonicTime now)
    {
        for (var i = entries.Count - 1; i >= 0; i--)
        {
            if (entries[i].Kind != EntryKind.Normal || !TryRead(entries[i], out var time)) continue;
            AtLeast(time, now);
            return;
        }
    }

    /// <summary>
    /// Advances the clock to the given time, and ignores an earlier time. Earlier times are normal, because a
    /// retransmitted entry is older than the message that carries it.
    /// </summary>
    public void AtLeast(ulong time, MonotonicTime now)
    {
        if (time > At(now)) Set(time, now);
    }

    public void Set(ulong time, MonotonicTime now)
    {
        _microseconds = time;
        _since = now;
    }

    /// <summary>Reads an entry's group time, which is the first field of its payload.</summary>
    public static bool TryRead(Entry entry, out ulong time)
    {
        var reader = new WireReader(entry.Payload.Span);
        time = 0;
        if (!reader.TryReadTag(out var tag) || tag != EntryPayloadView.GroupTimeTag) return false;
        time = reader.ReadVarint();
        return !reader.Malformed;
    }
}
