using System.Net;
using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Configuration;

/// <summary>Converts the server's settings to the options of the node runtime.</summary>
internal static class NodeOptionsMapping
{
    /// <param name="settings">The server's settings.</param>
    /// <param name="configuredId">The setting <c>NodeId</c> without its default, or 0 if it was not set.</param>
    public static NodeOptions From(KvStoreServerOptions settings, NodeId configuredId) => new()
    {
        Id = settings.Founders.Count > 0 ? new NodeId(settings.NodeId) : configuredId,
        Founders = settings.Founders.Count > 0
            ? [.. settings.Founders.Select(entry => InitialNodeOf(entry, settings))]
            : [new(configuredId, settings.ClientAddress, settings.PeerAddress, settings.Zone)
            {
                Region = settings.Region,
            }],
        DataDirectory = settings.DataDirectory,
        Token = settings.Token,
        NeedsUniqueClusterId = MayShareSettings(settings),
        SeparateFromCluster = settings.SeparateFromCluster,
        DataGroups = settings.DataGroups,
        ReplicasPerGroup = settings.ReplicasPerGroup,
        BalanceNewCluster = settings.BalanceNewCluster,
        BalancingPolicy = new()
        {
            SplitBytesMin = (long)settings.BalanceKeyspaceMebibytes << 20,
            UtilizationHigh = settings.BalanceUtilizationPercent / 100.0,
        },
        BootstrapAsStandby = settings.BootstrapAsStandby,
        SurveysWhileOff = true,
        ProbesValues = true,
        ReplaceSilentAfter = TimeSpan.FromSeconds(settings.SilentNodeSecondsMax),
        CopyBytesPerSecondMax = (long)settings.CopyRateMebibytesMax << 20,
        IndexBuildRecordsPerSecond = settings.IndexBuildRecordsPerSecond,
        Scrub = new(TimeSpan.FromSeconds(settings.ScrubIntervalSeconds),
            (long)settings.ScrubRateMebibytesMax << 20),
        CompressesLogFiles = settings.CompressLogFiles,
        CompressionDelay = TimeSpan.FromSeconds(settings.CompressionDelaySeconds),
        ReplicaLoops = settings.ReplicaLoops,
        ApplyWorkers = settings.ApplyWorkers,
        HeartbeatInterval = TimeSpan.FromMilliseconds(settings.HeartbeatMilliseconds),
        ElectionTimeoutMin = TimeSpan.FromMilliseconds(settings.ElectionTimeoutMinMilliseconds),
        ElectionTimeoutMax = TimeSpan.FromMilliseconds(settings.ElectionTimeoutMaxMilliseconds),
        ClockDriftMax = settings.ClockDriftMaxFraction,
        LeaseReads = settings.LeaseReads,
        CheckpointLogBytes = (long)settings.CheckpointLogMebibytes << 20,
        WalTargetBytes = (long)settings.WalTargetMebibytes << 20,
        WalSegmentBytes = settings.WalSegmentMebibytes << 20,
        DiskReserveBytes = (long)settings.DiskReserveMebibytes << 20,
        QueueBytesMax = (long)settings.QueueMebibytesMax << 20,
        SessionTimeToLive = TimeSpan.FromSeconds(settings.SessionTimeToLiveSeconds),
        SessionBytesMax = (long)settings.SessionMebibytesMax << 20,
        EtcdPorts = settings.EtcdPorts,
        ValueBytesMax = settings.ValueBytesMax,
        WatchesMax = settings.WatchesMax,
        HistoryKept = TimeSpan.FromSeconds(settings.HistorySecondsKept),
        HistoryRevisionsKept = (ulong)settings.HistoryRevisionsKept,
        BackupHistoryBytesMax = (long)settings.BackupHistoryMebibytesMax << 20,
    };

    /// <summary>
    /// Whether a node runs alone with a peer address that other machines can have too, as every container does. Clients
    /// could not tell such nodes apart by an id that only the settings determine.
    /// </summary>
    private static bool MayShareSettings(KvStoreServerOptions settings)
    {
        if (settings.Founders.Count > 0 || IPAddress.IsLoopback(settings.ClientEndPoint.Address)) return false;

        return !AddressText.CanBeDialled(settings.PeerAddress)
            || IPAddress.IsLoopback(AddressText.EndPointOf(settings.PeerAddress).Address);
    }

    /// <summary>The node's own settings <c>Zone</c> and <c>Region</c> override those of its entry.</summary>
    private static InitialNode InitialNodeOf(FounderOptions entry, KvStoreServerOptions settings)
    {
        var isThisNode = entry.NodeId == settings.NodeId;
        return new(new NodeId(entry.NodeId), entry.ClientAddress, entry.PeerAddress,
            isThisNode && settings.Zone.Length > 0 ? settings.Zone : entry.Zone)
        {
            Region = isThisNode && settings.Region.Length > 0 ? settings.Region : entry.Region,
        };
    }
}
