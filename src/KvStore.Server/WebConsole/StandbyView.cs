using KvStore.Protocol.V1;
using KvStore.Server.Backups;
using KvStore.Server.Metrics;

namespace KvStore.Server.WebConsole;

/// <summary>The state of a cluster that accepts no writes.</summary>
internal sealed record StandbyView(string Role, string SourceClusterId, DateTimeOffset? AppliedAt, long? LagSeconds,
    bool Promotable)
{
    private const int LagSecondsMax = 300;

    public static StandbyView? Of(ClusterRole? role) => role switch
    {
        null or { Kind: ClusterRoleKind.Primary } => null,
        { Kind: ClusterRoleKind.ReadOnly } or { AppliedSecond: 0 } =>
            new(StandbyService.NameOf(role), role.SourceClusterId, null, null, Promotable: false),
        _ => new(StandbyService.NameOf(role), role.SourceClusterId,
            DateTimeOffset.FromUnixTimeSeconds((long)role.AppliedSecond),
            StandbyMetrics.LagSeconds((long)role.AppliedSecond), Promotable: true),
    };

    public IEnumerable<ProblemView> FindProblems() => Role == "read-only" || LagSeconds <= LagSecondsMax ? []
        : [new(false, Promotable ? "The standby is behind." : "The standby cannot be promoted yet.",
            "Make sure that `kvctl backup run` and `kvctl standby run` are running.", "KvStoreStandbyBehind")];
}
