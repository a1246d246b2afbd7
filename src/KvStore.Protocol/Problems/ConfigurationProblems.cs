using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the differences between nodes that an operator has left behind, and unmet policies.</summary>
internal static class ConfigurationProblems
{
    public static IEnumerable<Problem> Find(ClusterReport cluster) =>
        ((Problem?[])[Upgrade(cluster), .. Settings(cluster), .. Unencrypted(cluster), .. Placement(cluster)])
        .OfType<Problem>();

    private static Problem? Upgrade(ClusterReport cluster)
    {
        var releases = cluster.Reporting.GroupBy(node => node.Status!.Version, node => node.Id).ToList();
        var supported = cluster.Reporting.Min(node => node.Status!.NewestClusterVersion);
        if (releases.Count > 1)
            return new(ProblemKind.UpgradeUnfinished, "The nodes run different releases.")
            {
                Evidence = $"The release is {Values(releases)}.",
                Effect = "The features of the newer release stay disabled.",
                Remedy = "Upgrade the remaining nodes, and then run `kvctl cluster upgrade`.",
                Command = "kvctl cluster upgrade --dry-run",
            };
        return cluster.Map.ClusterVersion == 0 || supported <= cluster.Map.ClusterVersion ? null
            : new(ProblemKind.UpgradeUnfinished, "The cluster version has not been raised after an upgrade.")
            {
                Evidence = $"The cluster version is {cluster.Map.ClusterVersion}, but release {releases[0].Key} "
                    + $"supports version {supported}.",
                Effect = "The features of the newer release stay disabled.",
                Remedy = "Run `kvctl cluster upgrade` when you no longer need to roll back.",
                Command = "kvctl cluster upgrade --dry-run",
            };
    }

    private static IEnumerable<Problem?> Settings(ClusterReport cluster) =>
        SharedSettings.Effects.Select(setting => Difference(cluster, setting.Name, setting.Effect));

    private static Problem? Difference(ClusterReport cluster, string name, string effect)
    {
        var values = cluster.Nodes.Where(node => node.Settings?.ContainsKey(name) == true)
            .GroupBy(node => node.Settings![name], node => node.Id).ToList();
        return values.Count < 2 ? null : new(ProblemKind.SettingsDiffer, $"The setting {name} differs between nodes.")
        {
            Evidence = $"It is {Values(values)}.", Effect = effect,
            Remedy = "Give all nodes the same value, and restart the changed ones in turn while all others are ready.",
            Command = "kvctl cluster status",
        };
    }

    /// <summary>A node that is still decrypting its files has a key.</summary>
    private static IEnumerable<Problem> Unencrypted(ClusterReport cluster) =>
        from node in cluster.Reporting
        let encrypting = cluster.Nodes.Where(other => other.Status?.Encryption is { Enabled: true }).ToList()
        where encrypting.Count > 0 && node.Status!.Encryption is null or { Enabled: false, KeyId: "" }
        select new Problem(ProblemKind.NodeUnencrypted,
            $"Node {node.Id} stores plaintext, although other nodes encrypt their data.")
        {
            Nodes = [node.Id],
            Evidence = $"It has no master key, unlike {Named("node", encrypting.Select(other => other.Id))}.",
            Effect = "Anyone who obtains its disk can read its replicas.",
            Remedy = "Set its `EncryptionKeyFile` or `EncryptionKeyCommand`, and restart it.",
            Command = "kvctl encryption rewrite",
        };

    private static IEnumerable<string> Flagged(NodeReport node, string name) =>
        node.Series(name).Where(gauge => gauge.Value > 0).Select(gauge => gauge.Labels["keyspace"]);

    /// <summary>A node that cannot reach a keyspace also reports its policy as violated.</summary>
    private static IEnumerable<Problem> Placement(ClusterReport cluster) =>
        from keyspace in cluster.Nodes.SelectMany(node =>
            Flagged(node, "keyspace_placement_violated").Except(Flagged(node, "keyspace_unavailable"))).Distinct()
        select new Problem(ProblemKind.PlacementViolated,
            $"The placement policy of the keyspace {keyspace} is not met.")
        {
            Evidence = "A replica or a leader is not where the policy requires.",
            Effect = "The keyspace may be slower, or survive less than intended.",
            Remedy = "The policy's status gives the reason.", Command = $"kvctl keyspace place {keyspace}",
        };

    private static string Values(List<IGrouping<string, ulong>> values) =>
        string.Join(", and ", values.Select(value => $"{value.Key} on {Named("node", value)}"));
}
