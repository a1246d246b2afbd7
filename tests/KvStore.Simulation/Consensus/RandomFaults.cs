namespace KvStore.Simulation.Consensus;

/// <summary>
/// The settings of a <c>RandomCluster</c> run and the probabilities of its faults. Message faults have a probability
/// per message. Most others have a probability per step, which applies to each replica if the fault affects a single
/// replica.
/// </summary>
internal sealed record RandomFaults
{
    public int Voters { get; init; } = 3;
    public int Spares { get; init; }
    public TimeSpan Step { get; init; } = TimeSpan.FromMilliseconds(5);
    public TimeSpan ElectionTimeoutMax { get; init; } = TimeSpan.FromSeconds(1);
    /// <summary>
    /// The fraction by which a clock may run fast or slow. The leader lease tolerates a difference of 5% between two
    /// clocks.
    /// </summary>
    public double Drift { get; init; } = 0.02;

    /// <summary>Whether each start of a replica has other election timeouts and another bound on clock drift.</summary>
    public bool MixesSettings { get; init; }

    public double Loss { get; init; } = 0.05;
    public double Duplicate { get; init; } = 0.05;
    public TimeSpan DelayMax { get; init; } = TimeSpan.FromMilliseconds(20);
    public double LongDelay { get; init; } = 0.02;
    public TimeSpan LongDelayMax { get; init; } = TimeSpan.FromSeconds(2);
    public double Crash { get; init; } = 0.001;
    public TimeSpan RestartAfterMax { get; init; } = TimeSpan.FromSeconds(2);
    public double Pause { get; init; } = 0.0005;
    public TimeSpan PauseMax { get; init; } = TimeSpan.FromSeconds(3);
    public double Compact { get; init; } = 0.01;
    public double Transfer { get; init; } = 0.002;
    public double SyncPerStep { get; init; } = 0.5;
    /// <summary>The probability that a disk stalls, so that no write becomes durable.</summary>
    public double Stall { get; init; }
    public TimeSpan StallMax { get; init; } = TimeSpan.FromSeconds(5);
    public double Partition { get; init; } = 0.01;
    public double PartitionEnd { get; init; } = 0.01;
    /// <summary>The probability that a replica that has just won an election is cut off from the others.</summary>
    public double IsolateNewLeader { get; init; }

    /// <summary>The probability that the leader is cut off from the others.</summary>
    public double IsolateLeader { get; init; }

    /// <summary>
    /// The probability that a client proposes an entry. Proposals are not faults, but they affect elections, because a
    /// disconnected replica cannot win an election once its log has fallen behind.
    /// </summary>
    public double Propose { get; init; } = 0.3;
    public double Read { get; init; } = 0.05;
    public double ChangeMembers { get; init; }
    /// <summary>The probability that a newly elected leader immediately proposes a membership change.</summary>
    public double ChangeAtElection { get; init; }
    /// <summary>Whether each membership change is a single step, so that no joint configuration is needed.</summary>
    public bool SimpleChanges { get; init; }

    /// <summary>Whether only a majority of the replicas is restarted when the faults end.</summary>
    public bool HealMajorityOnly { get; init; }

    public RandomFaults Ended => this with
    {
        Loss = 0, Duplicate = 0, LongDelay = 0, Crash = 0, Pause = 0, Compact = 0, Transfer = 0, ChangeMembers = 0,
        ChangeAtElection = 0, Partition = 0, IsolateNewLeader = 0, IsolateLeader = 0, Stall = 0,
        SyncPerStep = Math.Max(SyncPerStep, 0.2),
    };

    /// <summary>The kinds of runs. Each stresses a different part of the algorithm.</summary>
    public static IReadOnlyDictionary<string, RandomFaults> Kinds { get; } =
        new SortedDictionary<string, RandomFaults>(StringComparer.Ordinal)
    {
        ["three"] = new(),
        ["five"] = new() { Voters = 5 },
        ["members"] = new() { Spares = 3, ChangeMembers = 0.02, Crash = 0.0005 },
        ["leases"] = new()
        {
            Propose = 0.02, Loss = 0.01, LongDelay = 0.05, RestartAfterMax = TimeSpan.FromMilliseconds(20),
            Transfer = 0.003, Pause = 0.0015, PauseMax = TimeSpan.FromMilliseconds(600), SyncPerStep = 0.9,
        },
        ["late"] = new()
        {
            Propose = 0.1, Read = 0.005, Loss = 0.01, LongDelay = 0.25, LongDelayMax = TimeSpan.FromMilliseconds(450),
            ElectionTimeoutMax = TimeSpan.FromMilliseconds(560), IsolateLeader = 0.004, Partition = 0,
            PartitionEnd = 0.005,
            Crash = 0, Pause = 0, SyncPerStep = 0.9,
        },
        ["later"] = new()
        {
            Propose = 0.1, Read = 0.2, Loss = 0.01, LongDelay = 0.25, LongDelayMax = TimeSpan.FromMilliseconds(1200),
            IsolateLeader = 0.003, Partition = 0, PartitionEnd = 0.004, Crash = 0, Pause = 0, SyncPerStep = 0.9,
        },
        ["contention"] = new()
        {
            Voters = 5, ElectionTimeoutMax = TimeSpan.FromMilliseconds(505), LongDelay = 0.25,
            LongDelayMax = TimeSpan.FromMilliseconds(1500), IsolateNewLeader = 0.5, Partition = 0.002,
            PartitionEnd = 0.005, Crash = 0.0005,
        },
        ["stalls"] = new() { Stall = 0.001, Loss = 0.01, Pause = 0, Partition = 0.003, Crash = 0.0003 },
        ["changes"] = new()
        {
            Voters = 4, Spares = 1, SimpleChanges = true, ChangeMembers = 0.01, ChangeAtElection = 0.8,
            IsolateNewLeader = 0.4, Partition = 0.002, PartitionEnd = 0.003, Crash = 0.0003, Pause = 0, LongDelay = 0,
            Propose = 0.05,
        },
        ["few"] = new()
        {
            Voters = 1, Spares = 2, SimpleChanges = true, ChangeMembers = 0.05, ChangeAtElection = 0.8,
            IsolateNewLeader = 0.3, Partition = 0.002, PartitionEnd = 0.01, Crash = 0.004,
            RestartAfterMax = TimeSpan.FromMilliseconds(300), Pause = 0,
        },
        ["drift"] = new()
        {
            Step = TimeSpan.FromMilliseconds(1), ElectionTimeoutMax = TimeSpan.FromMilliseconds(501), Drift = 0.0243,
            DelayMax = TimeSpan.FromMilliseconds(1), LongDelay = 0, Loss = 0, Duplicate = 0, Crash = 0, Pause = 0,
            Partition = 0, PartitionEnd = 0.001, IsolateLeader = 0.0008, Transfer = 0.0001, SyncPerStep = 1,
            Propose = 0.2,
        },
        ["settings"] = new()
        {
            MixesSettings = true, Spares = 2, ChangeMembers = 0.005, Propose = 0.1, Loss = 0.01, Pause = 0,
            Crash = 0.002, RestartAfterMax = TimeSpan.FromMilliseconds(20), IsolateLeader = 0.004, Partition = 0,
            PartitionEnd = 0.005, SyncPerStep = 0.9,
        },
        ["majority"] = new()
        {
            Voters = 5, HealMajorityOnly = true, Partition = 0.005, PartitionEnd = 0.005, IsolateNewLeader = 0.3,
            Crash = 0.002,
        },
    };
}
