using KvStore.Node.Calls;
using KvStore.Node.Indexes;
using KvStore.Node.Keyspaces;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.Node.Backups;

/// <summary>
/// Reads and changes the role of the cluster, and writes a follower's records. Any node can do so. Every operation is
/// idempotent and thread-safe, and reports errors as <see cref="NodeException"/>.
/// </summary>
internal sealed class StandbyOperations(ReplicaRegistry replicas, GroupCalls calls, StandbyIndexes indexes,
    ConfirmedMap.Reader maps)
{
    /// <summary>The size limit of a role, which every checkpoint of the meta group stores.</summary>
    private const int RoleBytesMax = 1 << 20;

    private ClusterMap Map =>
        replicas.View.Map ?? throw new NodeException(NodeErrorCode.Unavailable, "this node has no cluster map yet");

    /// <summary>Returns the role, including every change that was acknowledged before the call.</summary>
    public async Task<ClusterRoleRecord> ReadRoleAsync(MonotonicTime deadline) =>
        (await NewestMapAsync(deadline)).Role ?? new ClusterRoleRecord();

    /// <summary>
    /// Refuses a read that must not be stale on a standby or a replaced primary. Only a refusal needs the meta group,
    /// because this node's map may predate a promotion.
    /// </summary>
    public async ValueTask RequireCurrentAsync(MonotonicTime deadline)
    {
        if (OutdatedCluster.RefusalIn(replicas.View.Map?.Role) is null) return;
        if (OutdatedCluster.RefusalIn(await ReadRoleAsync(deadline)) is { } refusal) throw new NodeException(refusal);
    }

    /// <summary>Changes the role. If the change has a new fence, it returns when every group enforces it.</summary>
    public async Task SetRoleAsync(SetClusterRole change, MonotonicTime deadline)
    {
        var next = change.Next;
        if (!Enum.IsDefined(next.Kind) || next.AppliedSecond > (ulong)DateTimeOffset.MaxValue.ToUnixTimeSeconds())
            throw NodeException.Invalid("next: kind or applied_second is out of range");
        if (next.CalculateSize() > RoleBytesMax)
            throw NodeException.Invalid($"next: the role exceeds the limit of {RoleBytesMax} bytes");
        if (next.Step == 0 ? next.Fence <= change.ExpectedFence
            : (next.Fence, next.Step) != (change.ExpectedFence, change.ExpectedStep + 1))
            throw NodeException.Invalid("next: expected a greater fence and step 0, or the next step");
        if (Map.Role is { } known && known.Fence == next.Fence && known.Kind != next.Kind)
            throw NodeException.Invalid("next: another kind requires a greater fence");
        next.IsReplaced = next is { Kind: ClusterRoleKind.ReadOnly, SuccessorClusterId.Length: > 0 };
        await PrepareAsync(change, deadline);
        await CallAsync([(GroupId.Meta, new GroupCommand { ChangeClusterMap = new() { SetRole = change } })], deadline);
        if (next.Step == 0)
            await CallAllAsync((_, _) => [new() { AdoptRole = GroupRole.Of(next) }], deadline).AfterEffect();
    }

    /// <summary>Writes records to their ranges. If it fails, some ranges may have been written.</summary>
    public async Task ReplicateAsync(string keyspace, ulong fence, ulong batch, IEnumerable<ReplicatedRecord> records,
        MonotonicTime deadline)
    {
        var confirmed = await maps.ReadAsync(deadline);
        var map = confirmed.Map;
        var id = confirmed.RequireKeyspace(keyspace).Id;
        var commands = new List<(GroupId Group, GroupCommand Command)>();
        var (range, previous) = (default(RangeDescriptor), ReadOnlyMemory<byte>.Empty);
        foreach (var record in records)
        {
            if (range?.Contains(record.Key.Span) != true)
            {
                range = map.Resolve(id, record.Key.Span)!;
                commands.Add((range.Group, NewCommand(range, fence, batch)));
            }
            if (!commands[^1].Command.Replicate.KeepsIds) (record.CreateRevision, record.ModRevision) = (0, 0);
            var limits = CommandLimits.Frozen(range.IsEtcd, map.ClusterVersion);
            if (FindProblem(record, previous.Span, limits) is { } problem)
                throw NodeException.Invalid($"records: {problem}");
            commands[^1].Command.Replicate.Records.Add(record);
            previous = record.Key.Memory;
        }
        await CallSteps.AllAsync(
            commands.ConvertAll(each => indexes.ReplicateAsync(map, each.Command.Replicate, deadline)));
    }

    /// <summary>Gives an etcd keyspace the source's leases, whose TTLs are in milliseconds.</summary>
    public async Task ReplicateLeasesAsync(string keyspace, ulong fence, ulong batch,
        IReadOnlyDictionary<ulong, ulong> ttls, MonotonicTime deadline)
    {
        var confirmed = await maps.ReadAsync(deadline);
        var map = confirmed.Map;
        if (confirmed.FindKeyspace(keyspace) is not { IsEtcd: true } found)
            throw new NodeException(NodeErrorCode.NotFound, $"there is no etcd keyspace '{keyspace}'");
        var range = map.Resolve(found.Id, [])!;
        var command = NewCommand(range, fence, batch);
        foreach (var (id, ttl) in ttls)
        {
            if (id == 0 || ttl < LeaseLimits.TimeToLiveMin.TotalMilliseconds || ttl > KeyTtl.MillisecondsMax)
                throw NodeException.Invalid($"lease_ttls_ms: the id {id} or its TTL is out of range");
            command.Replicate.Leases.Add(new ReplicatedLease { SourceLease = id, TtlMs = ttl });
        }
        await CallAsync([(range.Group, command)], deadline);
    }

    private static GroupCommand NewCommand(RangeDescriptor range, ulong fence, ulong batch) => new()
    {
        Replicate = new()
        {
            Fence = fence, Batch = batch, RangeId = range.Id.Value, Epoch = range.Epoch,
            KeepsIds = range.IsEtcd,
        },
    };

    private static string? FindProblem(ReplicatedRecord record, ReadOnlySpan<byte> previous, CommandLimits limits) =>
        record.Key.Span.SequenceCompareTo(previous) <= 0 ? "the keys must not be empty, and must ascend strictly"
        : record.Key.Length > limits.LongestKey ? $"a key is longer than {limits.LongestKey} bytes"
        : record.Value.Length > limits.ValueBytesMax ? $"a value is longer than {limits.ValueBytesMax} bytes"
        : record.Version > CounterLimits.ValueMax ? $"a version is greater than {CounterLimits.ValueMax}"
        : record.ModRevision > CounterLimits.StartAboveMax ? $"a revision is greater than {CounterLimits.StartAboveMax}"
        : record.CreateRevision > record.ModRevision ? "a create revision is above its mod revision"
        : record.TtlMs > KeyTtl.MillisecondsMax ? $"a TTL is longer than {KeyTtl.MillisecondsMax} ms"
        : record.SourceLease != 0 && record.TtlMs < LeaseLimits.TimeToLiveMin.TotalMilliseconds
            ? "the TTL of a lease is shorter than one second"
        : null;

    private async Task<ClusterMap> NewestMapAsync(MonotonicTime deadline) => (await maps.ReadAsync(deadline)).Map;

    /// <summary>Completes the fields that depend on the current role, and prepares the indexes.</summary>
    private async Task PrepareAsync(SetClusterRole change, MonotonicTime deadline)
    {
        var (map, next) = (await NewestMapAsync(deadline), change.Next);
        if (next.Step > 0) next.RestoreLock = map.Role?.RestoreLock ?? "";
        else if (next.RestoreLock.Length > 0) map.Require(ClusterFeature.ClosedRestores);

        if (next.Step > 0) next.Load = map.Role?.Load;
        else if (!GroupRole.IsStandby(next)) next.Load = null;
        else if (next.Load is { } load)
            load.KeptIds.Add(map.Keyspaces.Where(keyspace => load.KeptKeyspaces.Contains(keyspace.Name))
                .Select(keyspace => keyspace.Id.Value));
        if (!GroupRole.IsStandby(map.Role)
            || (map.Role!.Fence, map.Role.Step) != (change.ExpectedFence, change.ExpectedStep))
            return;
        await indexes.PrepareAsync(map, next, deadline);
        // Give the groups the indexes before they open. Their leaders copy them too, but a write could come first.
        if (next.Kind == ClusterRoleKind.Primary)
            await CallAllAsync((newest, group) => group == GroupId.Meta ? [] : IndexTable.CopyAll(newest), deadline);
    }

    /// <summary>
    /// Proposes commands to every group. A group that is added later gets their effect with its first range, from the
    /// map or from one of these groups.
    /// </summary>
    private async Task CallAllAsync(Func<ClusterMap, GroupId, IEnumerable<GroupCommand>> commandsFor,
        MonotonicTime deadline)
    {
        for (var informed = new HashSet<GroupId>(); ;)
        {
            var map = await NewestMapAsync(deadline);
            var commands = map.Groups.Select(group => group.Id).Where(informed.Add)
                .SelectMany(group => commandsFor(map, group), (group, command) => (group, command)).ToList();
            if (commands.Count == 0) return;
            await CallAsync(commands, deadline);
        }
    }

    private Task<CommandResult[]> CallAsync(IEnumerable<(GroupId, GroupCommand)> commands, MonotonicTime deadline) =>
        StandbyProposals.SendAsync(calls, commands, deadline);
}
