using KvStore.Node;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Running;

/// <summary>
/// The size and settings of a seed's cluster. Limits are small, so that checkpoints, snapshots and refusals occur
/// within minutes.
/// </summary>
internal sealed record ClusterShape
{
    public required int Nodes { get; init; }
    public required int Clients { get; init; }
    public required bool ClocksKeepTheirBound { get; init; }
    public required Func<NodeOptions, NodeOptions> Configure { get; init; }
    public required int DataGroups { get; init; }
    /// <summary>Whether there are more nodes than replicas per group, so that replicas can move.</summary>
    public required bool HasSpareNodes { get; init; }

    /// <summary>Returns this shape with two to four data groups.</summary>
    public ClusterShape WithSeveralGroups(ulong seed)
    {
        var groups = 2 + VirtualRandom.Stream(seed, "groups").Next(3);
        return this with
        {
            DataGroups = groups,
            Configure = options => Configure(options) with
            {
                DataGroups = groups, ReplicaLoops = seed % 3 == 0 ? 3 : 1,
            },
        };
    }

    /// <summary>
    /// Returns this shape with frequent checkpoints and only three seconds of history, so that old values soon become
    /// garbage.
    /// </summary>
    public ClusterShape ForReclamation() => this with
    {
        Configure = options =>
            Configure(options) with { HistoryKept = TimeSpan.FromSeconds(3), CheckpointLogBytes = 2 << 10 },
    };

    /// <summary>Returns this shape for clocks that may stop, with the default of quorum reads.</summary>
    public ClusterShape WithSuspendedClocks() => this with
    {
        ClocksKeepTheirBound = false, Configure = options => Configure(options) with { LeaseReads = false },
    };

    public ClusterShape AtVersion(uint version) => this with
    {
        Configure = options => Configure(options) with { FirstClusterVersionMax = version },
    };

    public static ClusterShape Of(ulong seed, bool hasSpareNodes)
    {
        var random = VirtualRandom.Stream(seed, "shape");
        var nodes = random.Chance(25) ? 5 : 3;
        var replicas = nodes == 5 && random.Chance(50) ? 5 : 3;
        if (hasSpareNodes) (nodes, replicas) = (5, 3);
        var groups = 1 + random.Next(2);
        var checkpoint = random.Between(16 << 10, 128 << 10);
        var lag = checkpoint + random.Between(2 << 10, 128 << 10);
        var session = random.Chance(20) ? TimeSpan.FromSeconds(5 + random.Next(30)) : TimeSpan.FromMinutes(10);
        var history = random.Chance(50) ? TimeSpan.FromSeconds(5 + random.Next(60)) : TimeSpan.FromHours(1);
        var segment = 64 << (10 + random.Next(2));
        // Half of the seeds retain less log than a follower misses in a brief outage, which causes many snapshots.
        if (random.Chance(50)) lag = random.Between(2 << 10, 16 << 10);
        // With the smallest WAL, writes constantly have to wait for checkpoints.
        var segments = seed % 16 == 0 ? 3L : 10L;
        var clients = 8 + random.Next(7);
        var clocksKeepTheirBound = !random.Chance(8);
        // Most seeds ask for lease reads, because the quorum rounds of the default also run beside them.
        var leaseReads = clocksKeepTheirBound && seed % 4 != 2;
        return new ClusterShape
        {
            Nodes = nodes,
            Clients = clients,
            ClocksKeepTheirBound = clocksKeepTheirBound,
            DataGroups = groups,
            HasSpareNodes = nodes > replicas,
            Configure = options => options with
            {
                DataGroups = groups, ReplicasPerGroup = replicas, CheckpointLogBytes = checkpoint,
                FollowerLagBytesMax = lag, SessionTimeToLive = session, HistoryKept = history,
                WalSegmentBytes = segment, WalTargetBytes = segments * segment, DiskReserveBytes = 1 << 20,
                MoveBackAfter = TimeSpan.FromSeconds(2), ReplaceSilentAfter = TimeSpan.FromSeconds(8),
                CheckpointsEachMap = seed % 4 == 3, LeaseReads = leaseReads,
                // At this rate, each step of an index build processes two records.
                IndexBuildRecordsPerSecond = 100,
            },
        };
    }
}
