using System.CommandLine;

namespace KvStore.Bench;

/// <summary>The options for measuring how the simultaneous expiry of many leases affects writes.</summary>
internal sealed record LeaseBenchOptions
{
    public static readonly ToolCommand Line = ClusterAccess.NewCommand("leases", """
        Grants leases with a key each, lets all of them end together, and measures the puts of others meanwhile; prints one line of JSON.

        kvbench leases --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]

        "stall" is the longest time in which no put was answered, "own_standstill" the longest in which this process did not run. The leases have ended when their last key is gone.
        Exit codes: 0 measured, 1 a put failed or keys were left after a minute, 2 wrong usage.
        """);

    private static readonly Option<int>
        LeasesOption = Line.Number("--leases", 100_000, 1, 500_000, "The number of leases"),
        CallersOption = Line.Number("--callers", 16, 1, 10_000, "Concurrent puts to the ranges of their keys");

    private static readonly Option<double>
        TtlSecondsOption = Line.Number<double>("--ttl-seconds", 30, 5, 3600, "Time to live after their joint renewal"),
        BeforeSecondsOption = Line.Number<double>("--before-seconds", 5, 1, 3600, "Measured time before expiry");

    private static readonly Option<LeaseGroups> GroupsOption = Line.Choice("--groups", LeaseGroups.One,
        Enum.GetValues<LeaseGroups>(), "The groups that own the leases: one, which is the hardest case, or all");

    public required ClusterAccess Cluster { get; init; }

    public int Leases { get; init; }

    public LeaseGroups Groups { get; init; }

    public int Callers { get; init; }

    public double TimeToLiveSeconds { get; init; }

    public double BeforeSeconds { get; init; }

    /// <exception cref="UsageException">An argument is unknown, missing or out of its limits.</exception>
    public static LeaseBenchOptions Parse(string[] args)
    {
        var parsed = Line.ParseOrThrow(args);
        var options = new LeaseBenchOptions
        {
            Cluster = new ClusterAccess(parsed),
            Leases = parsed.GetValue(LeasesOption),
            Groups = parsed.GetValue(GroupsOption),
            Callers = parsed.GetValue(CallersOption),
            TimeToLiveSeconds = parsed.GetValue(TtlSecondsOption),
            BeforeSeconds = parsed.GetValue(BeforeSecondsOption),
        };
        return options.BeforeSeconds < options.TimeToLiveSeconds
            ? options : throw new UsageException("--before-seconds must be less than --ttl-seconds");
    }
}

/// <summary>Selects whether one group or all groups own the leases.</summary>
internal enum LeaseGroups
{
    One,
    All,
}
