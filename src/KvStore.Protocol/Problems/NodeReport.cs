using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Protocol.Problems;

/// <summary>What one node has reported about itself.</summary>
/// <param name="Node">The node's entry in the cluster map.</param>
/// <param name="Status">Null if the node did not respond.</param>
internal sealed record NodeReport(NodeDescriptor Node, StatusResponse? Status)
{
    public ulong Id => Node.NodeId;

    /// <summary>Why the status or the metrics are missing, or null if the report is complete.</summary>
    public MissingNode? Failure { get; init; }

    /// <summary>
    /// Whether the node answered much later than another one. It may have been frozen when the others reported on it.
    /// </summary>
    public bool IsLate { get; init; }

    public IReadOnlyList<Gauge> Gauges { get; init; } = [];

    /// <summary>Null if the node did not return its metrics.</summary>
    public NodeVitals? Vitals { get; init; }

    /// <summary>Null if the node did not return it, and in the console's overview.</summary>
    public NodeExamination? Examination { get; init; }

    /// <summary>The node's own cluster map, or null if it has none or was not asked.</summary>
    public ClusterMap? Map { get; init; }

    /// <summary>The status of another node that has answered at this node's address, or null.</summary>
    public StatusResponse? AnsweredBy { get; init; }

    /// <summary>Whether the node runs without replicas, and so exchanges no pings with the other nodes.</summary>
    public bool AwaitsAdmission => Status is { Ready: false, Replicas.Count: 0 };

    /// <summary>At least the <see cref="SharedSettings"/>, or null if they are unknown.</summary>
    public IReadOnlyDictionary<string, string>? Settings { get; init; }

    /// <summary>The busiest and the most contended keys, or null if they are unknown.</summary>
    public TopResponse? Load { get; init; }

    /// <summary>The time until the certificate expires, by the node's own clock, or null without TLS.</summary>
    public double? CertificateSeconds =>
        Max("certificate_end_seconds") is > 0 and var end ? end - Max("time_seconds") : null;

    /// <summary>The series of the gauge <c>kvstore_NAME</c>.</summary>
    public IEnumerable<Gauge> Series(string name) => Gauges.Where(gauge => gauge.Name == "kvstore_" + name);

    /// <summary>The greatest value of the gauge <c>kvstore_NAME</c>, or null if it has no series.</summary>
    public double? Max(string name) => Series(name).Max(gauge => (double?)gauge.Value);

    public ReplicaStatus? Replica(ulong group) => Status?.Replicas.FirstOrDefault(replica => replica.GroupId == group);

    public PeerLinkVitals? LinkTo(ulong node) => Vitals?.Links.FirstOrDefault(link => link.NodeId == node);
}
