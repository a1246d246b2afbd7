using KvStore.Node;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Running;

/// <summary>
/// Draws new settings for each start of a node, as during an endless rolling change of the configuration. No guarantee
/// may depend on nodes having equal settings (docs/internals/decisions/settings.md).
/// </summary>
internal sealed class MixedSettings(ulong seed)
{
    private static readonly int[] ElectionMilliseconds = [200, 500, 500, 1500, 2500];
    private static readonly double[] ClockDrifts = [0.05, 0.05, 0.1, 0.4];

    private readonly VirtualRandom _random = VirtualRandom.Stream(seed, "settings");

    public NodeOptions Vary(NodeOptions options)
    {
        var election = TimeSpan.FromMilliseconds(_random.Pick(ElectionMilliseconds));
        return options with
        {
            ElectionTimeoutMin = election,
            ElectionTimeoutMax = election + _random.Between(election / 10, election / 2),
            HeartbeatInterval = election / (3 + _random.Next(5)),
            ClockDriftMax = _random.Pick(ClockDrifts), LeaseReads = options.LeaseReads && !_random.Chance(15),
            ValueBytesMax = options.ValueBytesMax >> _random.Next(3),
            EntryBytesMax = options.EntryBytesMax >> _random.Next(8),
            QueueBytesMax = options.QueueBytesMax >> _random.Next(4),
            SessionBytesMax = options.SessionBytesMax >> _random.Next(4),
            SessionTimeToLive = options.SessionTimeToLive * Factor(), HistoryKept = options.HistoryKept * Factor(),
            CheckpointLogBytes = options.CheckpointLogBytes * Factor(),
            FollowerLagBytesMax = options.FollowerLagBytesMax * Factor(),
            ReplaceSilentAfter = options.ReplaceSilentAfter * Factor(),
            IndexBuildRecordsPerSecond = options.IndexBuildRecordsPerSecond * Factor(),
            ReplicaLoops = Factor(), ApplyWorkers = Factor(),
        };

        int Factor() => 1 + _random.Next(3);
    }
}
