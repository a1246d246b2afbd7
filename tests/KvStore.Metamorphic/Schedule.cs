namespace KvStore.Metamorphic;

/// <summary>
/// Divides a run into rounds that start at the same virtual time in both runs. Disturbances take time and delay expiry,
/// so the steps run early in a round, and every TTL expires in the idle time that follows them.
/// </summary>
internal static class Schedule
{
    public const int Rounds = 3, StepsPerRound = 70, Steps = Rounds * StepsPerRound;

    /// <summary>
    /// The maximum number of restarts. Each restart delays expiry by up to 10 s, and the total delay must fit into the
    /// idle time of a round.
    /// </summary>
    public const int RestartsMax = 3;

    public static readonly TimeSpan RoundLength = TimeSpan.FromSeconds(170);

    /// <summary>The maximum time that the steps of a round may take. The rest of the round is idle time.</summary>
    public static readonly TimeSpan BusyMax = TimeSpan.FromSeconds(58);

    public static readonly TimeSpan ThisRound = TimeSpan.FromSeconds(60);
    public static readonly TimeSpan NextRound = ThisRound + RoundLength;
    public static readonly TimeSpan AfterTheRun = ThisRound + (100 * RoundLength);

    /// <summary>Names the round in which a deadline falls. The deadline counts from the start of the run.</summary>
    public static string DescribeExpiry(TimeSpan deadline)
    {
        var round = (int)(deadline / RoundLength);
        if (round > 2 * Rounds) return "expires after the run";
        return deadline - (round * RoundLength) > BusyMax ? $"expires in round {round}"
            : throw new ViolationException($"a TTL ends at {deadline}, which is outside the idle time of a round");
    }
}
