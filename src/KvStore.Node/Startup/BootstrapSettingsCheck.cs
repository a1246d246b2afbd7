using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Startup;

/// <summary>
/// Compares the current configuration with the settings that the cluster's first start fixed. The stored values take
/// precedence, and each difference is logged with both values. Only addresses follow the configuration, because a node
/// may move.
/// </summary>
internal static class BootstrapSettingsCheck
{
    /// <summary>The two ways to form one cluster from nodes that have each bootstrapped their own.</summary>
    public const string MergeRemedies = "To keep the data of one cluster, start it with its earlier settings, and "
        + "start the other nodes with empty data directories and --join. To discard all data, empty the data "
        + "directories of all nodes, and start them with 'Founders' again";

    /// <summary>Checks that the directory and the settings belong to the same cluster.</summary>
    /// <returns>The options with the values that the first start fixed.</returns>
    /// <exception cref="NodeStartException">The directory belongs to another cluster.</exception>
    public static NodeOptions Check(NodeOptions options, DataDirectory directory,
        IReadOnlyList<RecoveredReplica> recovered, IFileSystem fileSystem, ILogger logger)
    {
        var map = FindMap(recovered);
        // Read the log lazily, because it is needed only if the directory is a copy or the token has changed.
        var logged = new Lazy<IReadOnlyList<ClusterMap>>(() => UnappliedClusterMaps.Read(recovered));
        options = options with
        {
            Relocations = ClonedClusterConverter.Run(options, directory, map, logged, fileSystem, logger),
        };
        if (directory.Identity.Admission != AdmissionState.InitialMember) options = options with { Founders = [] };
        if (map.Supports(ClusterFeature.ChangingMap))
            RequireMostFoundersKnown(options, directory, map!, logged, fileSystem, logger);
        options = Reconcile(options, directory.Identity, recovered, logger);
        new TokenCheck(options, directory, map, fileSystem).Run(logged, logger);
        return options;
    }

    /// <summary>Returns the options with the stored values of the fixed settings.</summary>
    /// <exception cref="NodeStartException">The directory belongs to another cluster, or the configuration adds or
    /// removes initial members.</exception>
    public static NodeOptions Reconcile(NodeOptions options, NodeIdentity identity,
        IReadOnlyList<RecoveredReplica> recovered, ILogger logger)
    {
        if (FindMap(recovered) is not { } map)
        {
            if (identity.Admission != AdmissionState.InitialMember || Names(options.Token, options.Founders, identity))
                return options;
            throw new NodeStartException(
                $"the data directory {options.DataDirectory} belongs to another cluster: 'token' or 'founders' has "
                + "changed since the directory was created. Restore the original settings, or use an empty directory");
        }

        // Nodes may have joined or left since the first start, so the map lists the members and the initial list no
        // longer applies.
        if (identity.Admission != AdmissionState.InitialMember || map.Supports(ClusterFeature.ChangingMap))
            return options with { DataGroups = map.Groups.Count(group => group.Id != GroupId.Meta) };
        var first =
            map.Nodes.Select(node => new InitialNode(node.Id, node.ClientAddress, node.PeerAddress, node.Zone))
                .ToList();
        CheckFounders(options, first);
        var dataGroups = map.Groups.Where(group => group.Id != GroupId.Meta).ToList();
        Compare("DataGroups", dataGroups.Count, options.DataGroups);
        Compare("ReplicasPerGroup", dataGroups[0].Replicas.Count, Math.Min(options.ReplicasPerGroup, first.Count));
        var founders = first.ConvertAll(founder =>
        {
            var now = options.Founders.First(each => each.Id == founder.Id);
            Compare($"Zone of node {founder.Id}", founder.Zone, now.Zone);
            if (now.PeerAddress != founder.PeerAddress)
                NodeLogMessages.PeerMoved(logger, founder.Id, founder.PeerAddress, now.PeerAddress);
            return now with { Zone = founder.Zone };
        });
        return options with { Founders = founders, DataGroups = dataGroups.Count };

        void Compare<T>(string setting, T stored, T configured) where T : notnull
        {
            if (!EqualityComparer<T>.Default.Equals(stored, configured))
                NodeLogMessages.SettingIsFixed(logger, setting, $"{stored}", $"{configured}");
        }
    }

    /// <summary>
    /// Refuses a directory whose cluster has never had most of the configured initial members. Two clusters cannot both
    /// have had a majority of them, so one list never starts several clusters. A list that merely lacks or anticipates
    /// a membership change passes.
    /// </summary>
    private static void RequireMostFoundersKnown(NodeOptions options, DataDirectory directory, ClusterMap map,
        Lazy<IReadOnlyList<ClusterMap>> logged, IFileSystem fileSystem, ILogger logger)
    {
        var strangers = options.Founders.Select(founder => founder.Id)
            .Where(id => id != directory.Identity.Node && map.Find(id) is null).Order().ToList();
        if (IsMinority() || Names(options.Token, options.Founders, directory.Identity)) return;

        // PEERS also has the members that have been removed since, and the log has those that were just added.
        var met = new PeerIdentities(fileSystem, directory.Path, directory.Identity, () => map, logger).ListKnown();
        strangers.RemoveAll(id => met.Contains(id) || logged.Value.Any(later => later.Find(id) is not null));
        if (IsMinority()) return;

        throw new NodeStartException(
            $"the data directory {directory.Path} belongs to a cluster that was bootstrapped without the nodes "
            + $"{string.Join(", ", strangers)} of 'Founders', and that setting cannot merge clusters. {MergeRemedies}");

        bool IsMinority() => strangers.Count == 0 || 2 * strangers.Count < options.Founders.Count;
    }

    private static void CheckFounders(NodeOptions options, IReadOnlyList<InitialNode> first)
    {
        // The list of initial members must not change, because nodes that were added to it would bootstrap a separate
        // cluster.
        var (then, now) = (string.Join(", ", first.Select(founder => founder.Id).Order()),
            string.Join(", ", options.Founders.Select(founder => founder.Id).Order()));
        if (then != now)
        {
            throw new NodeStartException(
                $"the data directory {options.DataDirectory} belongs to the cluster of the nodes {then}, but "
                + $"'founders' lists {now}. Either the directory belongs to another cluster, or 'founders' was "
                + "changed. That setting cannot add or remove nodes: restore it, and use kvctl node add or kvctl node "
                + "remove");
        }
    }

    private static bool Names(string token, IReadOnlyList<InitialNode> founders, NodeIdentity identity) =>
        identity.FindBootstrapToken(token, founders) is not null;

    /// <summary>
    /// Returns the map from the meta group's checkpoint or from the log after it, or null if the first start has not
    /// created a map yet.
    /// </summary>
    public static ClusterMap? FindMap(IReadOnlyList<RecoveredReplica> recovered)
    {
        if (recovered.FirstOrDefault(replica => replica.Group == GroupId.Meta) is not { State: { } state } meta)
            return null;
        if (state.ClusterMap is { } record) return ClusterMapCodec.FromRecord(record);
        if (meta.LacksEntries) return null;
        return meta.Log.EntriesAfter(new LogIndex(state.AppliedIndex)).Select(MapIn).FirstOrDefault(
            map => map is not null);
    }

    private static ClusterMap? MapIn(Entry entry)
    {
        if (entry.Kind != EntryKind.Normal) return null;
        foreach (var bytes in EntryPayloadView.Read(entry.Payload.Span).GroupCommands)
        {
            if (GroupCommand.Parser.ParseFrom(bytes) is { InitializeCluster: { } command })
                return ClusterMapCodec.TryBuild(command);
        }

        return null;
    }
}
