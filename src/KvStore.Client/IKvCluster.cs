using System.ComponentModel;

namespace KvStore.Client;

/// <summary>
/// The interface of <see cref="KvCluster"/>. A fake does not have to implement the members that have a default
/// implementation, which throws <see cref="NotSupportedException"/>.
/// </summary>
public interface IKvCluster
{
    /// <inheritdoc cref="KvCluster.History"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    History.IKvHistory History { get; }

    /// <inheritdoc cref="KvCluster.Standby"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Standby.IKvStandby Standby => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.MapAsync"/>
    Task<KvClusterMap> MapAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvCluster.CurrentMapAsync"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task<KvClusterMap> CurrentMapAsync(CancellationToken cancellationToken = default) => MapAsync(cancellationToken);

    /// <inheritdoc cref="KvCluster.NewestMapAsync"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task<KvClusterMap> NewestMapAsync(KvClusterMap known, CancellationToken cancellationToken = default) =>
        Task.FromResult(known);

    /// <inheritdoc cref="KvCluster.StatusAsync"/>
    Task<KvNodeStatus> StatusAsync(string endpoint, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvCluster.ReadRangeAsync"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    IAsyncEnumerable<KvRangePart> ReadRangeAsync(KvRangePlace range, ulong revision = 0, KvBytes start = default,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvCluster.ReadRangeUnorderedAsync"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    IAsyncEnumerable<KvRangePart> ReadRangeUnorderedAsync(KvRangePlace range, ulong revision = 0,
        KvBytes resume = default, CancellationToken cancellationToken = default) =>
        resume.Length == 0 ? ReadRangeAsync(range, revision, default, cancellationToken)
            : throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.PrepareRestoreAsync"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task PrepareRestoreAsync(ulong revision, IEnumerable<KvLeaseId> leases,
        IReadOnlyDictionary<string, ulong> etcdRevisions, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.TransferLeadershipAsync"/>
    Task TransferLeadershipAsync(ulong group, ulong targetNode, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvCluster.ListRangesAsync"/>
    Task<IReadOnlyList<KvRangeStatus>> ListRangesAsync(string? keyspace = null,
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.SplitRangeAsync"/>
    Task<IReadOnlyList<KvRangePlace>> SplitRangeAsync(KvBytes key, KvSplitOptions? options = null,
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.MoveRangeAsync"/>
    Task<KvRangePlace> MoveRangeAsync(ulong range, ulong group, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.MergeRangesAsync"/>
    Task<KvRangePlace> MergeRangesAsync(ulong range, ulong other, KvMergeMode mode = KvMergeMode.OnlyWithoutHistory,
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.SpreadPrefixAsync"/>
    Task SpreadPrefixAsync(KvBytes prefix, string? keyspace = null, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.GetBalanceAsync"/>
    Task<KvBalance> GetBalanceAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.EnableBalancingAsync"/>
    Task EnableBalancingAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.PauseBalancingAsync"/>
    Task PauseBalancingAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.ResumeBalancingAsync"/>
    Task ResumeBalancingAsync(CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.AddNodeAsync"/>
    Task<ulong> AddNodeAsync(string clientAddress, string peerAddress,
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.DrainNodeAsync"/>
    Task DrainNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.UndrainNodeAsync"/>
    Task UndrainNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.EvictLeadersAsync"/>
    Task EvictLeadersAsync(ulong node, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.AllowLeadersAsync"/>
    Task AllowLeadersAsync(ulong node, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.RemoveNodeAsync"/>
    Task RemoveNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.ReseedReplicaAsync"/>
    Task<ulong> ReseedReplicaAsync(ulong node, ulong group, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.VerifyAsync"/>
    Task<KvVerification> VerifyAsync(string endpoint, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.RewriteFilesAsync"/>
    Task<KvEncryptionStatus> RewriteFilesAsync(string endpoint, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.TakeOverAsync"/>
    Task TakeOverAsync(string endpoint, ulong group, IEnumerable<ulong> lostNodes,
        CancellationToken cancellationToken = default) => throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.ReplaceNodeAsync"/>
    Task ReplaceNodeAsync(ulong node, CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();

    /// <inheritdoc cref="KvCluster.UpgradeAsync"/>
    Task<int> UpgradeAsync(CancellationToken cancellationToken = default) =>
        throw new NotSupportedException();
}
