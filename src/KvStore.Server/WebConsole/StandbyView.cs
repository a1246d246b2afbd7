using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Server.Backups;
using KvStore.Server.Metrics;

namespace KvStore.Server.WebConsole;

/// <summary>The state of a cluster that is not an open primary.</summary>
internal sealed record StandbyView(string Role, string SourceClusterId, DateTimeOffset? AppliedAt, long? LagSeconds,
    bool Promotable)
{
    public static StandbyView? Of(ClusterRole? role) => role switch
    {
        { Kind: ClusterRoleKind.Primary } when Generations.Of(role) == Generations.Trial =>
            new("trial", role.SourceClusterId, null, null, Promotable: false),
        null or { Kind: ClusterRoleKind.Primary } => null,
        { Kind: ClusterRoleKind.ReadOnly } or { AppliedSecond: 0 } =>
            new(StandbyService.NameOf(role), role.SourceClusterId, null, null, Promotable: false),
        _ => new(StandbyService.NameOf(role), role.SourceClusterId,
            DateTimeOffset.FromUnixTimeSeconds((long)role.AppliedSecond),
            StandbyMetrics.LagSeconds((long)role.AppliedSecond), Promotable: true),
    };
}
