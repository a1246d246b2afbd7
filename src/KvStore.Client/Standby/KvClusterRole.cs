using System.ComponentModel;
using Google.Protobuf;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Client.Standby;

/// <summary>The role of a cluster, and the progress of a standby.</summary>
public sealed record KvClusterRole
{
    /// <summary>Whether the cluster accepts writes.</summary>
    public KvClusterRoleKind Kind { get; init; }

    /// <summary>The id of the cluster whose backup this one follows or has followed, or empty.</summary>
    public string SourceClusterId { get; init; } = "";

    /// <summary>For a read-only cluster, the id of the standby whose switchover has closed it, or empty.</summary>
    public string SuccessorClusterId { get; init; } = "";

    /// <summary>The ids of the clusters that this one has replaced by a promotion, newest first.</summary>
    public IReadOnlyList<string> PredecessorIds { get; init; } = [];

    /// <summary>Whether the cluster is a standby that was promoted as a trial, so that it has replaced none.</summary>
    public bool IsTrial =>
        Generations.Of((ClusterRoleKind)Kind, SourceClusterId, PredecessorIds.Count) == Generations.Trial;

    /// <summary>Whether a restore of the whole cluster is unfinished, so that clients cannot write keys.</summary>
    public bool IsRestoring => RestoreLock.Length > 0;

    /// <summary>
    /// The time before which the standby has all writes of its source. It is null until a full backup is loaded, and
    /// the standby cannot be promoted meanwhile.
    /// </summary>
    public DateTimeOffset? AppliedUntil { get; init; }

    /// <summary>Whether the follower copies the users, so that the standby refuses other changes to them.</summary>
    public bool CopiesUsers { get; init; }

    /// <summary>The retention period of the backup that the standby follows, or zero if it has none.</summary>
    public TimeSpan Retention { get; init; }

    /// <summary>A number that increases when the kind changes or another process takes over.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ulong Fence { get; init; }

    /// <summary>The number of changes under this fence.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ulong Step { get; init; }

    /// <summary>The follower's own state. It is empty in a cluster map.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public KvBytes Position { get; init; }

    /// <summary>
    /// Zero while the standby may have parts of transactions, and in a cluster map. Otherwise all lower batches are
    /// complete, and later writes must use greater ones.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public ulong ConsistentBatch { get; init; }

    /// <summary>
    /// While a full backup is being loaded, the only keyspaces that clients can read. It is null otherwise and in a
    /// cluster map, and changes only with the fence.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IReadOnlyList<string>? ReadableKeyspaces { get; init; }

    /// <summary>
    /// The lock whose fence every write needs during a restore, or empty. It changes only with the fence.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public string RestoreLock { get; init; } = "";

    internal static KvClusterRole From(ClusterRole role) => new()
    {
        Kind = (KvClusterRoleKind)role.Kind, Fence = role.Fence, Step = role.Step, Position = role.Position.Memory,
        SourceClusterId = role.SourceClusterId, SuccessorClusterId = role.SuccessorClusterId,
        PredecessorIds = [.. role.PredecessorIds], CopiesUsers = role.CopiesUsers, RestoreLock = role.RestoreLock,
        ConsistentBatch = role.ConsistentBatch, ReadableKeyspaces = role.Load?.KeptKeyspaces,
        Retention = TimeSpan.FromSeconds((double)role.RetentionSeconds),
        AppliedUntil = role.AppliedSecond == 0 ? null : DateTimeOffset.FromUnixTimeSeconds((long)role.AppliedSecond),
    };

    internal ClusterRole ToMessage() => new()
    {
        Kind = (ClusterRoleKind)Kind, Fence = Fence, Step = Step, Position = ByteString.CopyFrom(Position.Span),
        SourceClusterId = SourceClusterId, SuccessorClusterId = SuccessorClusterId, PredecessorIds = { PredecessorIds },
        AppliedSecond = (ulong)(AppliedUntil?.ToUnixTimeSeconds() ?? 0), CopiesUsers = CopiesUsers,
        ConsistentBatch = ConsistentBatch, RestoreLock = RestoreLock,
        Load = ReadableKeyspaces is null ? null : new() { KeptKeyspaces = { ReadableKeyspaces } },
        RetentionSeconds = (uint)Math.Clamp(Retention.TotalSeconds, 0, uint.MaxValue),
    };
}
