using KvStore.Cli.Output;
using KvStore.Client.Standby;

namespace KvStore.Cli.Commands;

/// <summary>Describes the role of a cluster.</summary>
internal static class StandbyStatus
{
    public static CommandOutput Describe(KvClusterRole role)
    {
        var isStandby = role.Kind is KvClusterRoleKind.Standby or KvClusterRoleKind.Promoting;
        return CommandOutput.One(("role", role.IsRestoring ? "restoring" : role.IsTrial ? "trial" : NameOf(role.Kind)),
            ("source", role.SourceClusterId.Length > 0 ? role.SourceClusterId : null),
            ("applied_until", role.AppliedUntil is { } applied ? BackupCommand.Format(applied) : null),
            ("lag_s", isStandby && role.AppliedUntil is { } until ? LagSeconds(until) : null),
            ("promotable", isStandby && role.AppliedUntil is not null));
    }

    /// <summary>Returns a sentence about a cluster that is not an open primary, or null for one.</summary>
    public static string? Explain(KvClusterRole? role) => role switch
    {
        { IsRestoring: true } => "the cluster accepts no writes until kvctl restore has finished",
        { Kind: KvClusterRoleKind.Primary, IsTrial: true } => "the cluster is a standby that was promoted as a trial",
        null or { Kind: KvClusterRoleKind.Primary } => null,
        { Kind: KvClusterRoleKind.ReadOnly } => "the cluster is read-only",
        { Kind: var kind } when !Enum.IsDefined(kind) => $"the role of the cluster is {EnumText.Unknown(kind)}",
        { AppliedUntil: { } until } =>
            $"the cluster is a standby with the writes before {BackupCommand.Format(until)}, {LagSeconds(until)} s ago",
        _ => "the cluster is a standby that has not loaded a full backup yet",
    };

    private static long LagSeconds(DateTimeOffset applied) =>
        Math.Max(0, (long)(Ambient.Time.GetUtcNow() - applied).TotalSeconds);

    private static string NameOf(KvClusterRoleKind kind) => kind switch
    {
        KvClusterRoleKind.Standby => "standby",
        KvClusterRoleKind.ReadOnly => "read-only",
        KvClusterRoleKind.Promoting => "promoting",
        KvClusterRoleKind.Primary => "primary",
        _ => EnumText.Unknown(kind),
    };
}
