using KvStore.StateMachine.Leases;

namespace KvStore.Simulation.Checks;

/// <summary>
/// One campaign and its outcome, as its client knows them. Times are virtual nanoseconds, or <see cref="Never"/> if
/// unknown.
/// </summary>
/// <param name="granted">When the client requested the lease.</param>
internal sealed class Candidacy(LeaseId lease, TimeSpan timeToLive, string value, long granted)
{
    public const long Never = long.MaxValue;

    public LeaseId Lease => lease;
    public TimeSpan TimeToLive => timeToLive;
    /// <summary>The value with which the client campaigned.</summary>
    public string Value => value;
    /// <summary>Whether a client session deduplicates the retries, so that the campaign wins at most once.</summary>
    public bool WinsOnce { get; init; }

    public long Called { get; set; } = Never;
    /// <summary>The token of the win, or 0 if no win was acknowledged.</summary>
    public ulong Token { get; set; }
    public long WonAt { get; set; } = Never;

    /// <summary>
    /// The time at which the client sent the newest renewal that was confirmed. The lease was alive at that time.
    /// </summary>
    public long Confirmed { get; set; } = granted;
    /// <summary>Whether the client keeps the lease alive.</summary>
    public bool IsKept { get; set; }

    /// <summary>The earliest time at which the client may have resigned or given up its lease.</summary>
    public long EndCalled { get; set; } = Never;
    /// <summary>The earliest time by which the leadership with this token is known to have ended.</summary>
    public long TokenEnded { get; set; } = Never;
    /// <summary>The earliest time by which the lease is known to have lost every leadership that it held.</summary>
    public long LeaseEnded { get; set; } = Never;

    /// <summary>The leader's Proclaim calls, in the order in which they were made. The calls do not overlap.</summary>
    public List<Proclamation> Proclamations { get; } = [];
}

/// <summary>A value that a leader has asked to publish.</summary>
internal sealed class Proclamation(string value, long call)
{
    public string Value => value;
    public long Call => call;
    /// <summary>When the proclamation was acknowledged.</summary>
    public long Done { get; set; } = Candidacy.Never;
}
