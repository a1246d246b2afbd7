namespace KvStore.Raft;

/// <summary>Detects clock faults by comparing the clocks of other replicas with the local clock.</summary>
/// <remarks>
/// The real time between two readings of a peer's clock cannot exceed the time from sending the heartbeat that produced
/// the first reading to receiving the second reading. If the peer's clock advanced by more than that, plus the allowed
/// drift, then the local clock was paused (as in a suspended virtual machine) or runs slow, or the peer's clock runs
/// fast. This replica's leader lease could then outlast the followers' promises not to vote.
/// </remarks>
internal sealed class PeerClocks(RaftOptions options)
{
    private readonly Dictionary<ReplicaId, Samples> _samples = [];

    /// <summary>The first fault that was detected. It is never cleared while the process runs.</summary>
    public ClockFault? Fault { get; private set; }

    /// <summary>Records a peer's clock reading that was taken after the local time <paramref name="since"/>.</summary>
    public void Note(ReplicaId replica, ulong microseconds, MonotonicTime since)
    {
        var reading = new Reading(microseconds, since);
        if (!_samples.TryGetValue(replica, out var samples)) _samples[replica] = new Samples(reading, reading);
        // Keep two samples: one that is younger than the lease duration, to detect a short pause, and an older one, to
        // detect a wrong clock rate. If the peer's clock has restarted, discard both samples.
        else if (since >= samples.Newer.Since + options.ElectionTimeoutMin || microseconds < samples.Newer.Microseconds)
            _samples[replica] =
                new Samples(microseconds < samples.Newer.Microseconds ? reading : samples.Newer, reading);
    }

    /// <summary>Checks a peer's newly received clock reading against the recorded samples.</summary>
    public void Compare(ReplicaId replica, ulong microseconds, MonotonicTime now)
    {
        if (Fault is not null || !_samples.TryGetValue(replica, out var samples)) return;
        Compare(replica, microseconds, now, samples.Newer);
        Compare(replica, microseconds, now, samples.Older);
    }

    private void Compare(ReplicaId replica, ulong microseconds, MonotonicTime now, in Reading before)
    {
        if (microseconds <= before.Microseconds) return;
        var theirs = TimeSpan.FromMicroseconds(microseconds - before.Microseconds);
        var ours = now - before.Since;
        var allowed =
            options.ClockDriftMax * (theirs > options.ElectionTimeoutMin ? theirs : options.ElectionTimeoutMin)
                + Rounding;
        if (theirs - ours > allowed) Fault ??= new ClockFault(replica, theirs, ours);
    }

    /// <summary>The tolerance for rounding, because readings are in whole microseconds.</summary>
    private static readonly TimeSpan Rounding = TimeSpan.FromMicroseconds(2);

    private readonly record struct Reading(ulong Microseconds, MonotonicTime Since);

    private readonly record struct Samples(Reading Older, Reading Newer);
}
