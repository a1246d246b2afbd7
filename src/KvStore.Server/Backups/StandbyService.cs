using KvStore.Node;
using KvStore.Node.Backups;
using KvStore.Node.Calls;
using KvStore.Node.Time;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Requests;
using Stored = KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Backups;

/// <summary>Implements kvstore.v1.Standby.</summary>
internal sealed class StandbyService(StandbyOperations standby, ITimeSource time)
{
    private const int FenceClockShift = 16;

    /// <summary>Converts a role, without the follower's position.</summary>
    public static ClusterRole Describe(Stored.ClusterRoleRecord role) => new()
    {
        Kind = (ClusterRoleKind)role.Kind, Fence = role.Fence, Step = role.Step, AppliedSecond = role.AppliedSecond,
        SourceClusterId = role.SourceClusterId, SuccessorClusterId = role.SuccessorClusterId,
        PredecessorIds = { role.PredecessorIds }, CopiesUsers = role.CopiesUsers,
        RetentionSeconds = role.RetentionSeconds, RestoreLock = role.RestoreLock,
    };

    /// <summary>The name of a role in JSON.</summary>
    public static string NameOf(ClusterRole? role) => role?.Kind switch
    {
        ClusterRoleKind.Standby => "standby",
        ClusterRoleKind.ReadOnly => "read-only",
        ClusterRoleKind.Promoting => "promoting",
        _ => "primary",
    };

    public async Task<ClusterRole> GetRole(GetRoleRequest request, RequestContext context)
    {
        var role = await standby.ReadRoleAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return new ClusterRole(Describe(role))
        {
            Position = role.Position, ConsistentBatch = role.ConsistentBatch,
            Load = role.Load is null ? null : new() { KeptKeyspaces = { role.Load.KeptKeyspaces } },
        };
    }

    public async Task<SetRoleResponse> SetRole(SetRoleRequest request, RequestContext context)
    {
        var next = request.Next ?? new ClusterRole();
        var change = new Stored.SetClusterRole
        {
            ExpectedFence = request.ExpectedFence, ExpectedStep = request.ExpectedStep,
            Next = new Stored.ClusterRoleRecord
            {
                Kind = (Stored.ClusterRoleKind)next.Kind, Fence = next.Fence, Step = next.Step,
                SourceClusterId = next.SourceClusterId, SuccessorClusterId = next.SuccessorClusterId,
                PredecessorIds = { next.PredecessorIds }, AppliedSecond = next.AppliedSecond,
                Position = next.Position, CopiesUsers = next.CopiesUsers, RetentionSeconds = next.RetentionSeconds,
                ConsistentBatch = next.ConsistentBatch, RestoreLock = next.RestoreLock,
                Load = next.Load is null ? null : new() { KeptKeyspaces = { next.Load.KeptKeyspaces } },
            },
        };
        await standby.SetRoleAsync(change, CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return new SetRoleResponse();
    }

    public async Task<CloseReplacedResponse> CloseReplaced(CloseReplacedRequest request, RequestContext context)
    {
        if (request.SuccessorClusterId.Length == 0)
            throw NodeException.Invalid("successor_cluster_id: expected the id of the promoted standby");

        var deadline = CallTimeLimit.Deadline(context, time);
        var role = await standby.ReadRoleAsync(deadline).ConfigureAwait(false);
        // A repeated switchover requires the fence under which it has closed the primary.
        if (role is { Kind: Stored.ClusterRoleKind.ReadOnly, SuccessorClusterId.Length: > 0 })
            return new CloseReplacedResponse { IsClosed = true };

        var generation = Generations.Of(Describe(role));
        if (generation <= Generations.Standby || generation >= request.Generation) return new CloseReplacedResponse();

        // Fences follow the clock, so that they rise even if a recovery from quorum loss has lost the newest role.
        var now = (ulong)Ambient.Time.GetUtcNow().ToUnixTimeMilliseconds() << FenceClockShift;
        var closed = new Stored.ClusterRoleRecord(role)
        {
            Kind = Stored.ClusterRoleKind.ReadOnly, SuccessorClusterId = request.SuccessorClusterId,
            Fence = Math.Max(role.Fence, now) + 1, Step = 0,
        };
        var change = new Stored.SetClusterRole { ExpectedFence = role.Fence, ExpectedStep = role.Step, Next = closed };
        await standby.SetRoleAsync(change, deadline).ConfigureAwait(false);
        return new CloseReplacedResponse { IsClosed = true };
    }

    public async Task<ReplicateResponse> Replicate(ReplicateRequest request, RequestContext context)
    {
        var records = request.Records.Select(record => new Stored.ReplicatedRecord
        {
            Key = record.Key, Value = record.Value, Version = record.Version, TtlMs = record.TtlMs,
            SourceLease = record.SourceLease, CreateRevision = record.CreateRevision,
            ModRevision = record.ModRevision,
        });
        if (request.LeaseTtlsMs.Count > 0)
            await standby.ReplicateLeasesAsync(request.Keyspace, request.Fence, request.Batch,
                request.LeaseTtlsMs, CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        await standby.ReplicateAsync(RangeResolver.OrDefault(request.Keyspace), request.Fence, request.Batch,
            records, CallTimeLimit.Deadline(context, time)).AfterEffect(request.LeaseTtlsMs.Count > 0)
            .ConfigureAwait(false);
        return new ReplicateResponse();
    }
}
