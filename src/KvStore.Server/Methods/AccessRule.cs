using KvStore.Server.Access;

namespace KvStore.Server.Methods;

/// <summary>
/// The permission that a method requires, and its exemptions. <c>AccessRequestBuilder</c> adds the permissions
/// on the keys that a request touches.
/// </summary>
internal sealed record AccessRule(Scope Scope, MetaGroupLossPolicy OnMetaGroupLoss = MetaGroupLossPolicy.Unavailable)
{
    public static readonly AccessRule
        Anybody = new(Scope.Anybody, MetaGroupLossPolicy.UseLastKnownUsers),
        AnyUser = new(Scope.User),
        Discovery = new(Scope.User, MetaGroupLossPolicy.UseLastKnownUsers),
        OnKeys = new(Scope.Keys),
        OnRevisions = new(Scope.Keys) { IsNeededByBackups = true },
        Unthrottled = new(Scope.Keys) { IsNeverThrottled = true },
        AnyAdmin = new(Scope.Metrics, MetaGroupLossPolicy.UseLastKnownUsers),
        ClusterAdmin = new(Scope.Cluster),
        Inspector = new(Scope.Cluster, MetaGroupLossPolicy.UseLastKnownUsers),
        RecoveryAdmin = new(Scope.Cluster, MetaGroupLossPolicy.NodeCertificateOnly),
        StandbyAdmin = new(Scope.Cluster) { IsAuditedWithBackups = true },
        EtcdRoot = new(Scope.Cluster) { AllowsEtcdRoot = true },
        BackupAdmin = new(Scope.Backups),
        UserAdmin = new(Scope.Users);

    /// <summary>The handler reaches data only through nested calls, each of which is authorized.</summary>
    public static readonly AccessRule ByNestedCalls = new(Scope.User) { IsLeftToHandler = true },
        ByUnthrottledCalls = ByNestedCalls with { IsNeverThrottled = true };

    /// <summary>The handler decides itself, and may serve a caller who has not signed in.</summary>
    public static readonly AccessRule ByHandler = new(Scope.Anybody) { IsLeftToHandler = true };

    public bool IsLeftToHandler { get; private init; }

    /// <inheritdoc cref="AccessRequest.AllowsEtcdRoot"/>
    public bool AllowsEtcdRoot { get; private init; }

    /// <inheritdoc cref="AccessRequest.IsNeededByBackups"/>
    public bool IsNeededByBackups { get; private init; }

    /// <summary>With this, a busy user neither loses a lease nor keeps others waiting for a lock.</summary>
    public bool IsNeverThrottled { get; private init; }

    /// <summary>A standby's follower calls so often that it would rotate the administration file away.</summary>
    public bool IsAuditedWithBackups { get; private init; }
}
