using System.Text.Json;
using KvStore.Protocol.V1;
using static KvStore.Protocol.Problems.Phrases;

namespace KvStore.Protocol.Problems;

/// <summary>Finds the errors that the nodes keep returning, and that another request would not avoid.</summary>
internal static class RefusalProblems
{
    public const int WindowSeconds = 30;

    /// <summary>An error lasts if it has occurred in this many seconds of the window, and recently.</summary>
    private const int SecondsMin = 3, AgeSecondsMax = 10;

    /// <summary>Wrong passwords and rate limits also occur in a healthy cluster, so they must last longer.</summary>
    private const int OrdinarySecondsMin = 20;

    /// <summary>Returns null for an error that concerns only its request, or that the next attempt avoids.</summary>
    public static ProblemKind? KindOf(ErrorCode code, ErrorReason reason) => (code, reason) switch
    {
        (ErrorCode.InvalidArgument, _) or (_, ErrorReason.Stopping) => null,
        (_, ErrorReason.DiskFull) => ProblemKind.DiskFull,
        (_, ErrorReason.MemoryFull) => ProblemKind.MemoryFull,
        (_, ErrorReason.LeaseTableFull) => ProblemKind.LeaseTableFull,
        (_, ErrorReason.Migrating or ErrorReason.StandbyLoading) => ProblemKind.KeyspaceClosed,
        (_, ErrorReason.Standby) => ProblemKind.ClusterReadOnly,
        (_, ErrorReason.ClusterVersionTooLow) => ProblemKind.UpgradeUnfinished,
        (_, ErrorReason.IndexNotReady) => ProblemKind.IndexNotReady,
        (_, ErrorReason.UnknownUser or (>= ErrorReason.TokenMalformed and <= ErrorReason.TokenKeyUnknown))
            or (ErrorCode.PermissionDenied or ErrorCode.Unauthenticated, _) => ProblemKind.AccessDenied,
        (ErrorCode.Internal, _) or (_, ErrorReason.InternalError) => ProblemKind.InternalError,
        (ErrorCode.QuotaExceeded, _) => ProblemKind.QuotaFull,
        (ErrorCode.ResourceExhausted, _) => ProblemKind.CallsThrottled,
        (ErrorCode.Unavailable or ErrorCode.DeadlineExceeded, _) or (_, ErrorReason.Isolated) =>
            ProblemKind.CallsFailing,
        _ => null,
    };

    /// <summary>Omits the kinds that are known already, and the failures that are only symptoms.</summary>
    public static List<Problem> Find(ClusterReport cluster, List<Problem> known) =>
    [
        .. from refusal in Lasting(cluster)
           group refusal.Node by refusal.Kind into nodes
           where nodes.Key != ProblemKind.CallsFailing && !known.Exists(problem => problem.Kind == nodes.Key
               || (problem.Kind, nodes.Key) is (ProblemKind.Overloaded, ProblemKind.CallsThrottled))
           select Describe(nodes.Key, EvidenceOf(cluster, nodes.Key)!) with { Nodes = [.. nodes.Distinct()] },
    ];

    /// <summary>Describes the lasting refusals of a kind, or returns null if there are none.</summary>
    public static string? EvidenceOf(ClusterReport cluster, ProblemKind kind)
    {
        var errors =
            from each in Lasting(cluster)
            where each.Kind == kind
            group each by NameOf(each.Refusal) into error
            select $"Calls to {Named("node", error.Select(each => each.Node).Distinct())} have failed with {error.Key} "
                + $"in {error.Max(each => each.Refusal.Seconds)} of the last {WindowSeconds} seconds.";
        return string.Join(' ', errors) is { Length: > 0 } evidence ? evidence : null;
    }

    private static IEnumerable<(ulong Node, RecentRefusal Refusal, ProblemKind Kind)> Lasting(ClusterReport cluster) =>
        from node in cluster.Reporting
        from refusal in node.Examination?.Refusals ?? []
        let kind = KindOf(refusal.Code, refusal.Reason)
        let isOrdinary = kind is ProblemKind.AccessDenied or ProblemKind.CallsThrottled
        let secondsMin = isOrdinary ? OrdinarySecondsMin : SecondsMin
        where kind is not null && refusal.Seconds >= secondsMin && refusal.AgeSeconds <= AgeSecondsMax
        select (node.Id, refusal, kind.Value);

    private static string NameOf(RecentRefusal refusal) =>
        JsonNamingPolicy.SnakeCaseUpper.ConvertName(refusal.Code.ToString())
        + (refusal.Reason is ErrorReason.Unspecified or ErrorReason.Other ? "" : $" ({refusal.Reason})");

    private static Problem Describe(ProblemKind kind, string evidence)
    {
        var (summary, remedy, command) = kind switch
        {
            ProblemKind.DiskFull => ("Writes are refused for lack of disk space.",
                "The error of the call names the node. Free space there, or enlarge its volume.", "kvctl top --once"),
            ProblemKind.MemoryFull => ("Calls are refused for lack of memory.",
                "The error of the call names the node. Raise its memory limit.", "kvctl top --once"),
            ProblemKind.QuotaFull => ("Writes exceed the quota of a keyspace.",
                "Delete keys, or raise the quota.", "kvctl keyspace list"),
            ProblemKind.LeaseTableFull => ("A group has no room for further leases.",
                "Revoke the leases that are no longer needed, or raise `LeaseMebibytesMax`.", "kvctl lease list"),
            ProblemKind.KeyspaceClosed => ("Clients use a keyspace that is still being loaded.",
                "Let the migration or the standby's load finish, and start it again if it has stopped.",
                "kvctl keyspace list"),
            ProblemKind.ClusterReadOnly => ("Clients write to a cluster that is closed to writes.",
                "Point them at the primary, or promote this standby.", "kvctl standby status"),
            ProblemKind.UpgradeUnfinished => ("Clients use a feature that needs a higher cluster version.",
                "Upgrade all nodes, and then run `kvctl cluster upgrade`.", "kvctl cluster upgrade --dry-run"),
            ProblemKind.IndexNotReady => ("Clients use an index that is not ready.",
                "Wait for its build, or correct the record at which the build has failed.", "kvctl index list"),
            ProblemKind.AccessDenied => ("Clients keep being denied access.",
                "The audit log names the callers. Correct their credentials, or grant the missing permission.",
                "kvctl user list"),
            ProblemKind.InternalError => ("Calls keep failing with an internal error.",
                "Report the error together with the node's log.", "kvctl debug bundle incident.tar.gz"),
            ProblemKind.CallsThrottled => ("Calls keep being refused by a rate limit or a full queue.",
                "The error of the call names the limit. Raise it, or reduce the load.", "kvctl top --once"),
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "No refusal has this kind."),
        };
        return new(kind, summary)
        {
            IsCritical = kind is ProblemKind.DiskFull or ProblemKind.MemoryFull or ProblemKind.QuotaFull
                or ProblemKind.LeaseTableFull,
            Evidence = evidence,
            Effect = "These calls fail until the cause is removed.",
            Remedy = remedy,
            Command = command,
        };
    }
}
