using KvStore.Node.Peer;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>
/// Collects the wall clocks of a data group's voters, and records them in the leader's entries, from which the state
/// machine computes the group's downtime. It runs on the replica's loop.
/// </summary>
internal sealed class WallClockStamps(ReplicaId self, RaftNode raft, DriverServices services)
{
    /// <summary>
    /// How far the wall clocks may move against group time before they are recorded again. Each record is later by this
    /// margin, so that the movement shortens no TTL.
    /// </summary>
    public const ulong ToleranceMicroseconds = 100_000;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    private readonly MajorityClock _clocks = new(services.Options.LeaderTimeout);

    /// <summary>The term of this replica's newest entry.</summary>
    private Term _term;

    /// <summary>The wall clock minus group time in the log, and in the entry that is being written.</summary>
    private long? _logged, _written;

    private MonotonicTime _nextCheck;

    /// <summary>Whether the next entry must count the downtime. Any appended entry clears it.</summary>
    public bool CountsDowntime { get; set; }

    public bool IsEnabled => services.Map().Supports(ClusterFeature.CountedDowntime);

    private ulong OwnClock => (ulong)Math.Max(0, (services.WallClock() - DateTimeOffset.UnixEpoch).TotalMicroseconds);

    public void Tell(GroupMessage message, MessageKind kind)
    {
        if (kind is MessageKind.RequestVoteResponse or MessageKind.HeartbeatResponse) message.WallClockUs = OwnClock;
    }

    public void Learn(GroupMessage message, ReplicaId from, MonotonicTime now)
    {
        if (message.WallClockUs != 0) _clocks.Record(from, message.WallClockUs, now);
    }

    /// <inheritdoc cref="MajorityClock.Estimate"/>
    public WallClockBounds? Estimate(MonotonicTime now)
    {
        _clocks.Record(self, OwnClock, now);
        return _clocks.Estimate(raft.Configuration.Voters, now);
    }

    /// <summary>Adds the wall clock to an entry, unless the log already implies it.</summary>
    public void Stamp(EntryPayloadWriter entry, ulong groupTime, MonotonicTime now)
    {
        if (_term != raft.Term) _logged = null;
        _written = _logged;
        if ((_logged is not null && now < _nextCheck) || !IsEnabled || Estimate(now) is not { } clocks) return;

        _nextCheck = now + CheckInterval;
        var origin = (long)clocks.Upper - (long)groupTime;
        if (_logged is { } logged && Math.Abs(origin - logged) <= (long)ToleranceMicroseconds) return;

        if (CountsDowntime) entry.AddResumption(clocks.Lower);
        entry.AddWallClock(clocks.Upper + ToleranceMicroseconds);
        _written = origin;
    }

    /// <summary>Records that the entry of the last <see cref="Stamp"/> is in the log.</summary>
    public void Appended()
    {
        _term = raft.Term;
        _logged = _written;
        CountsDowntime = false;
    }
}
