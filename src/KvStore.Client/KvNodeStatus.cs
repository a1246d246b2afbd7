using System.Collections.ObjectModel;
using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>The status that a node reports about itself.</summary>
/// <param name="NodeId">The node's id.</param>
/// <param name="ClusterId">The cluster's id in hexadecimal, or empty if the node has not joined a cluster.</param>
/// <param name="Version">The version of the server program.</param>
/// <param name="Ready">Whether the node is ready to serve requests.</param>
/// <param name="NotReadyReason">The reason why the node is not ready, or empty if it is ready.</param>
/// <param name="Uptime">The time since the node started.</param>
/// <param name="WalBytes">The size of the write-ahead log in bytes.</param>
/// <param name="Replicas">The node's replicas, ordered by group.</param>
public sealed record KvNodeStatus(ulong NodeId, string ClusterId, string Version, bool Ready, string NotReadyReason,
    TimeSpan Uptime, long WalBytes, IReadOnlyList<KvReplicaStatus> Replicas)
{
    /// <summary>
    /// The newest cluster version that the node supports (see <see cref="KvClusterMap.ClusterVersion"/>).
    /// </summary>
    public int NewestClusterVersion { get; init; } = 1;

    /// <summary>The machine-readable form of <see cref="NotReadyReason"/>.</summary>
    public KvErrorReason NotReadyCause { get; init; }

    /// <summary>
    /// The median of the recent round trips from this node to each other node, by node id. A node is missing during
    /// the first seconds after a start, and while it does not respond.
    /// </summary>
    public IReadOnlyDictionary<ulong, TimeSpan> RoundTrips { get; init; } = ReadOnlyDictionary<ulong, TimeSpan>.Empty;

    /// <summary>The node's memory limit and its memory by use.</summary>
    public KvMemoryStatus? Memory { get; init; }

    /// <summary>The state of encryption at rest.</summary>
    public KvEncryptionStatus? Encryption { get; init; }

    /// <summary>Whether the node has the setting <c>EtcdPasswordsWithoutTls</c>, and does not require TLS.</summary>
    public bool AcceptsPlaintextEtcdPasswords { get; init; }

    /// <summary>The version of the node's .NET runtime, such as <c>10.0.16</c>.</summary>
    public string? RuntimeVersion { get; init; }

    /// <summary>
    /// Problems of the node's runtime that do not affect its readiness, such as a workaround that is not in effect.
    /// </summary>
    public IReadOnlyList<string> Warnings { get; init; } = [];

    internal static KvNodeStatus From(StatusResponse status) => new(
        status.NodeId,
        status.ClusterId,
        status.Version,
        status.Ready,
        status.NotReadyReason,
        TimeSpan.FromMilliseconds(status.UptimeMs),
        (long)status.WalBytes,
        [.. status.Replicas.OrderBy(r => r.GroupId).Select(KvReplicaStatus.From)])
    {
        NewestClusterVersion = (int)Math.Max(status.NewestClusterVersion, 1),
        RuntimeVersion = status.RuntimeVersion.Length > 0 ? status.RuntimeVersion : null,
        Warnings = status.Warnings.Count == 0 ? Array.Empty<string>() : status.Warnings,
        NotReadyCause = Internal.Failure.ToPublic(status.NotReadyCause),
        Memory = status.Memory is { } memory ? KvMemoryStatus.From(memory) : null,
        Encryption = status.Encryption is { } encryption ? KvEncryptionStatus.From(encryption) : null,
        AcceptsPlaintextEtcdPasswords = status is { EtcdPasswordsWithoutTls: true, RequiresTls: false },
        RoundTrips = status.RoundTripMicroseconds.Count == 0 ? ReadOnlyDictionary<ulong, TimeSpan>.Empty
            : status.RoundTripMicroseconds.ToDictionary(
                peer => peer.Key, peer => TimeSpan.FromMicroseconds(peer.Value)),
    };
}

/// <summary>The status that a node reports about one of its replicas.</summary>
/// <param name="Group">The id of the replica's group.</param>
/// <param name="Id">The replica's id.</param>
/// <param name="Role">The Raft role: <c>leader</c>, <c>follower</c>, <c>candidate</c>, <c>pre-candidate</c> or
/// <c>stopped</c>.</param>
/// <param name="Term">The replica's Raft term.</param>
/// <param name="Leader">The id of the leader node as known to the replica, or 0 if it is unknown.</param>
/// <param name="CommitIndex">The index of the last committed log entry.</param>
/// <param name="AppliedIndex">The index of the last applied log entry.</param>
/// <param name="LastIndex">The index of the last entry in the log.</param>
/// <param name="FirstIndex">The index of the first entry in the log.</param>
/// <param name="Keys">The number of keys that the replica stores.</param>
/// <param name="Sessions">The number of client sessions that the replica stores.</param>
/// <param name="StateHash">A hexadecimal hash of all applied changes. Replicas of a group with the same applied index
/// have the same hash.</param>
/// <param name="StoppedReason">The reason why the replica stopped, or empty if it is running.</param>
public sealed record KvReplicaStatus(ulong Group, ulong Id, string Role, ulong Term, ulong Leader, ulong CommitIndex,
    ulong AppliedIndex, ulong LastIndex, ulong FirstIndex, ulong Keys, ulong Sessions, string StateHash,
    string StoppedReason)
{
    /// <summary>
    /// The term of the entry at <see cref="LastIndex"/>, or 0 if the node's release does not report it.
    /// </summary>
    public ulong LastTerm { get; init; }

    /// <summary>
    /// Whether the replica has stopped only because it has left its group. The node is deleting it, and nothing has
    /// failed.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>
    /// Describes a corrupt record that the replica has read; empty if it has found none. The replica keeps running, and
    /// is rebuilt when all other replicas of the group respond.
    /// </summary>
    public string Corruption { get; init; } = "";

    /// <summary>
    /// A description of the reconciliation that the group still needs after a recovery from quorum loss, or empty if
    /// none remains.
    /// </summary>
    public string Reconciliation { get; init; } = "";

    /// <summary>
    /// A description of each transaction across ranges that a recovery may have left partly applied. The list contains
    /// the transactions that this node has resolved as the group's leader since it started.
    /// </summary>
    public IReadOnlyList<string> TornTransactions { get; init; } = [];

    /// <summary>
    /// An upper bound on the replica's lag. The replica has applied every write that was acknowledged more than this
    /// time ago. Null if unknown.
    /// </summary>
    public TimeSpan? CompleteAgo { get; init; }

    /// <summary>An estimate of how long ago the replica was up to date; null if unknown.</summary>
    public TimeSpan? WholeAgo { get; init; }

    /// <summary>The number of writes in the group's busiest second since the node started.</summary>
    public ulong WritesPerSecondMax { get; init; }

    internal static KvReplicaStatus From(ReplicaStatus r) =>
        new(r.GroupId, r.ReplicaId, r.Role, r.Term, r.LeaderNode, r.CommitIndex, r.AppliedIndex, r.LastIndex,
            r.FirstIndex, r.Keys, r.Sessions,
            Convert.ToHexStringLower(r.StateHash.Span), r.StoppedReason)
        {
            LastTerm = r.LastTerm, WritesPerSecondMax = r.WritesPerSecondMax, IsRemoved = r.Removed,
            Reconciliation = r.Reconciliation, Corruption = r.Corruption,
            TornTransactions = r.TornTransactions.Count == 0 ? Array.Empty<string>() : r.TornTransactions,
            CompleteAgo = r.HasCompleteAgoMs ? TimeSpan.FromMilliseconds(r.CompleteAgoMs) : null,
            WholeAgo = r.HasWholeAgoMs ? TimeSpan.FromMilliseconds(r.WholeAgoMs) : null,
        };
}
