using System.Text.Json;
using System.Text.Json.Nodes;

namespace KvStore.Jepsen.Processes;

/// <summary>Writes the configuration files of a cluster's nodes.</summary>
internal sealed class NodeConfiguration(string token, IReadOnlyList<NodePorts> ports, ClusterOptions options,
    ClusterCertificates? certificates)
{
    private const int RoundTripsPerElectionTimeout = 6, UsualElectionTimeoutMilliseconds = 500;
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    /// <summary>The files of the current and the previous master key of each node that has one.</summary>
    public Dictionary<int, (string Current, string Previous)> KeyFiles { get; } = [];

    /// <summary>Writes the file for the node with the zero-based index <paramref name="n"/>.</summary>
    public void Write(string file, int n, string dataDirectory, NodeClock clock, NodeTls tls)
    {
        var founders = new JsonArray();
        for (var i = 0; i < ports.Count;
             i++)
            founders.Add(
                (JsonNode)new JsonObject
                {
                    ["NodeId"] = i + 1, ["ClientAddress"] = At(i, ports[i].Client),
                    ["PeerAddress"] = At(i, ports[i].Peer),
                });
        var settings = new JsonObject
        {
            ["NodeId"] = n + 1,
            ["DataDirectory"] = dataDirectory,
            ["Token"] = token,
            ["ClientAddress"] = At(n, ports[n].Client),
            ["PeerAddress"] = At(n, ports[n].Peer),
            ["ClientListenAddress"] = At(n, ports[n].ClientListen),
            ["PeerListenAddress"] = At(n, ports[n].PeerListen),
            // Allow connections without TLS on addresses other than loopback.
            ["Insecure"] = true,
            ["HttpAddress"] = At(n, ports[n].Http),
            // Use small sizes, so that even a short run has checkpoints, recycled segments and snapshots.
            ["WalSegmentMebibytes"] = 16,
            ["WalTargetMebibytes"] = 340,
            ["CheckpointLogMebibytes"] = 4,
            ["DiskReserveMebibytes"] = 64,
            ["ReplicasPerGroup"] = Math.Min(options.ReplicasPerGroup, ports.Count),
            ["BalanceNewCluster"] = options.Balances,
            ["TestClockAheadSeconds"] = clock.AheadSeconds,
            ["TestClockRatePartsPerMillion"] = clock.RatePartsPerMillion,
            ["TestClockStrobeMilliseconds"] = clock.StrobeMilliseconds,
            ["Founders"] = founders,
        };
        if (options.Regions is { } regions)
        {
            foreach (var (i, founder) in founders.Index())
                (founder!["Region"], founder["Zone"]) = (regions.RegionOf(i), $"zone-{i + 1}");
            // The node also gets its own region and zone, because a replaced node rejoins the cluster and then ignores
            // the Founders setting.
            (settings["Region"], settings["Zone"]) = (regions.RegionOf(n), $"zone-{n + 1}");
            var election = (int)(RoundTripsPerElectionTimeout * (regions.RoundTrip + regions.Jitter)).TotalMilliseconds;
            settings["ElectionTimeoutMinMilliseconds"] = Math.Max(election, UsualElectionTimeoutMilliseconds);
            settings["ElectionTimeoutMaxMilliseconds"] = 2 * Math.Max(election, UsualElectionTimeoutMilliseconds);
        }

        if (tls != NodeTls.Off)
        {
            settings["Tls"] = tls.ToString();
            settings["TlsAuthorityFile"] = certificates!.AuthorityFile;
            settings["TlsCertificateFile"] = certificates.CertificateFile(n + 1);
            settings["TlsKeyFile"] = certificates.KeyFile(n + 1);
        }

        if (KeyFiles.TryGetValue(n, out var keys))
            (settings["EncryptionKeyFile"], settings["EncryptionPreviousKeyFile"]) = (keys.Current, keys.Previous);
        File.WriteAllText(file, settings.ToJsonString(Indented));
    }

    private string At(int n, int port) => $"{ports[n].Host}:{port}";
}
