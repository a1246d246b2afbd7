namespace KvStore.Raft;

/// <summary>
/// A replica's promise to grant no vote for some time after it has received a heartbeat, even if it restarts. The
/// leader lease rests on these promises, because replicas may have different settings. The default promises nothing.
/// </summary>
/// <param name="Microseconds">The duration of the promise on the replica's clock.</param>
/// <param name="DriftPartsPerMillion">The replica's <see cref="RaftOptions.ClockDriftMax"/>.</param>
public readonly record struct VoterPromise(uint Microseconds, uint DriftPartsPerMillion)
{
    /// <summary>The drift of a clock that may stop. Such a promise supports no lease.</summary>
    public const uint UnboundedDrift = 1_000_000;

    private const double Million = 1e6;

    public TimeSpan Duration => TimeSpan.FromTicks(Microseconds * TimeSpan.TicksPerMicrosecond);

    public static VoterPromise Of(RaftOptions options) => new(
        (uint)Math.Min(options.ElectionTimeoutMin.Ticks / TimeSpan.TicksPerMicrosecond, uint.MaxValue),
        (uint)Math.Round(options.ClockDriftMax * Million));

    /// <summary>
    /// Returns how long a leader may rely on this promise. The shorter duration and the greater drift of the two
    /// replicas apply, because the leader itself refuses votes only for the duration of its own promise.
    /// </summary>
    public TimeSpan LeaseTimeFor(VoterPromise leader) => TimeSpan.FromTicks((long)(
        Math.Min(Microseconds, leader.Microseconds) * TimeSpan.TicksPerMicrosecond
        * (Million - Math.Max(DriftPartsPerMillion, leader.DriftPartsPerMillion)) / Million));
}
