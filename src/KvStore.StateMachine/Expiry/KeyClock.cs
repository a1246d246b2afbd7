using KvStore.Raft;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Expiry;

/// <summary>
/// Derives key time, in which the deadlines of keys are measured, from group time (docs/internals/decisions/time.md).
/// Group time pauses while all replicas are down, so that leases and client sessions wait for their holders. Key time
/// also includes that downtime.
/// </summary>
internal sealed class KeyClock
{
    private ulong _downtime;

    /// <summary>The Unix microsecond that corresponds to group time 0, or 0 if it is unknown.</summary>
    private ulong _origin;

    /// <summary>The term in which <see cref="_origin"/> was recorded.</summary>
    private ulong _term;

    /// <summary>Converts a group time to key time. Thread-safe.</summary>
    public ulong At(ulong groupTime) => groupTime + Volatile.Read(ref _downtime);

    /// <summary>Applies the wall clocks of an entry, each of which is 0 if it is absent.</summary>
    public void BeginEntry(Term term, ulong groupTime, ulong wallClock, ulong resumedAt, StateHasher hash)
    {
        var expected = _origin + groupTime;
        if (_origin != 0 && resumedAt > expected)
        {
            Volatile.Write(ref _downtime, _downtime + (resumedAt - expected));
            hash.Change(StateChangeKind.DowntimeCounted, _downtime, 0, 0);
        }

        // A leader that records no wall clock may have skipped downtime. Counting it later would shorten the TTLs of
        // the keys that this leader writes.
        if (wallClock > groupTime) (_origin, _term) = (wallClock - groupTime, term.Value);
        else if (wallClock != 0 || term.Value != _term) _origin = 0;
    }

    public KeyClockState? Capture() =>
        _term == 0 ? null : new() { DowntimeUs = _downtime, OriginUs = _origin, Term = _term };

    public void Restore(KeyClockState? state)
    {
        if (state is not null) (_downtime, _origin, _term) = (state.DowntimeUs, state.OriginUs, state.Term);
    }
}
