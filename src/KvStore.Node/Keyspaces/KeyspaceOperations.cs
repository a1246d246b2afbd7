using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Calls.CallTasks;

namespace KvStore.Node.Keyspaces;

/// <summary>
/// Creates and drops keyspaces and sets their quotas, placement policies and spread prefixes. Any node can do so. Once
/// the meta group has recorded a change, the leaders complete it even if the caller is gone. Thread-safe.
/// </summary>
public sealed class KeyspaceOperations
{
    /// <summary>The longest wait of a change for a node that does not confirm that it has the new map.</summary>
    private static readonly TimeSpan NodeTimeout = TimeSpan.FromSeconds(1.5);

    private readonly ReplicaRegistry _replicas;
    private readonly GroupCalls _calls;
    private readonly HandOffWaits _waits;
    private readonly ITimeSource _time;

    internal KeyspaceOperations(ReplicaRegistry replicas, GroupCalls calls, HandOffWaits waits, ITimeSource time)
    {
        (_replicas, _calls, _waits, _time) = (replicas, calls, waits, time);
        Maps = new ConfirmedMap.Reader(replicas, calls, waits, time);
    }

    internal ConfirmedMap.Reader Maps { get; }

    private ClusterMap Map => _replicas.View.Map ?? throw new NodeException(_replicas.View.NoMapError());

    /// <summary>Creates a keyspace, and returns when its range exists and every reachable node knows it.</summary>
    /// <param name="wanted">The keyspace without an id. It needs a request id, because it may be sent twice.</param>
    /// <param name="deadline">The time by which the groups must have answered.</param>
    /// <param name="followerFence">The fence of a standby's follower, or 0 for any other caller.</param>
    /// <exception cref="NodeException">The name is invalid or in use, or a group did not answer.</exception>
    public async Task<KeyspaceDescriptor> CreateAsync(KeyspaceRecord wanted, MonotonicTime deadline,
        ulong followerFence = 0)
    {
        ArgumentNullException.ThrowIfNull(wanted);
        if (KeyspaceRules.NameRefusal(wanted.Name) is { } reason)
            throw NodeException.Invalid(reason.Message);
        var system = Map.Resolve(KeyspaceId.System, default)!.Group;
        var holds = await AskAsync(completed => _calls.ReadInheritedHolds(system, deadline, completed));
        wanted = wanted.Clone();
        (wanted.Origin ??= new()).Holds.Add(KeyspaceOrigin.Parser.ParseFrom(holds.Response ?? []).Holds);
        var id = await ChangeAsync(new() { CreateKeyspace = wanted, FollowerFence = followerFence }, deadline);
        return await AwaitUsableAsync(id, deadline).AfterEffect();
    }

    /// <inheritdoc cref="EtcdPlacement.ChooseNodesAsync"/>
    internal Task<IReadOnlyList<ulong>> ChooseEtcdNodesAsync(ClusterMap map) =>
        EtcdPlacement.ChooseNodesAsync(_calls, map, _time.Now);

    /// <summary>Returns when the keyspace's range exists and every reachable node knows the keyspace.</summary>
    /// <exception cref="NodeException">The keyspace has been dropped, or its group did not answer.</exception>
    public async Task<KeyspaceDescriptor> AwaitUsableAsync(KeyspaceId id, MonotonicTime deadline)
    {
        var (map, keyspace) = FindLive(id);
        var announced = AnnounceAsync(map, deadline);
        await SendQuotaAsync(map, keyspace, deadline);
        // Create the keyspace's first range. The group ignores this command if it already has the range, or if the
        // range has since moved to another group.
        if (map.Resolve(id, default) is { Epoch: 1 } range)
            await CallAsync(range.Group, KeyspaceProposals.CreateRange(map, range), deadline);
        await announced;
        return keyspace;
    }

    /// <summary>Sets a quota, or removes it for 0 bytes, and returns when all groups enforce it.</summary>
    /// <exception cref="NodeException">The keyspace cannot have a quota, or a group did not answer.</exception>
    public async Task<KeyspaceDescriptor> SetQuotaAsync(KeyspaceId id, ulong bytes, MonotonicTime deadline,
        ulong followerFence = 0)
    {
        var quota = new KeyspaceQuota { KeyspaceId = id.Value, Bytes = bytes };
        await ChangeAsync(new() { SetKeyspaceQuota = quota, FollowerFence = followerFence }, deadline);
        var (map, keyspace) = FindLive(id);
        await Task.WhenAll(SendQuotaAsync(map, keyspace, deadline), AnnounceAsync(map, deadline)).AfterEffect();
        return keyspace;
    }

    /// <summary>
    /// Replaces a keyspace's placement policy, and returns when every reachable node knows it. Replicas, ranges and
    /// leaders follow in the background.
    /// </summary>
    /// <exception cref="NodeException">The policy is invalid or cannot be met, or the meta group is down.</exception>
    public async Task<KeyspaceDescriptor> PlaceAsync(KeyspaceId id, PlacementPolicy policy, MonotonicTime deadline,
        ulong followerFence = 0)
    {
        ArgumentNullException.ThrowIfNull(policy);
        if (PolicyRules.FormatProblem(policy) is { } problem) throw NodeException.Invalid(problem);
        var placement = new SetPlacement { Id = id.Value, Placement = policy.ToRecord() };
        await ChangeAsync(new() { PlaceKeyspace = placement, FollowerFence = followerFence }, deadline);
        var (map, keyspace) = FindLive(id);
        await AnnounceAsync(map, deadline);
        return keyspace;
    }

    /// <summary>Allows splits inside a prefix, and returns when every reachable node knows it.</summary>
    /// <exception cref="NodeException">The map forbids it, or the meta group did not answer.</exception>
    public async Task SpreadAsync(SpreadPrefix spread, MonotonicTime deadline, ulong followerFence = 0)
    {
        await ChangeAsync(new() { SpreadPrefix = spread, FollowerFence = followerFence }, deadline);
        await AnnounceAsync(Map, deadline);
    }

    /// <summary>Raises or disarms an alarm of the etcd API, and returns when every reachable node knows it.</summary>
    /// <exception cref="NodeException">The meta group did not answer.</exception>
    public async Task SetAlarmAsync(SetSpaceAlarm alarm, MonotonicTime deadline)
    {
        await ChangeAsync(new() { SetSpaceAlarm = alarm }, deadline);
        await AnnounceAsync(Map, deadline);
    }

    /// <summary>Begins a drop unless it has begun already, and waits for its end.</summary>
    /// <param name="drop">The keyspace's id, the request id and the time.</param>
    /// <param name="until">The time at which to stop waiting.</param>
    /// <param name="deadline">The time by which the meta group must have answered.</param>
    /// <param name="followerFence">The fence of a standby's follower, or 0 for any other caller.</param>
    /// <returns>Whether the keyspace is gone.</returns>
    /// <exception cref="NodeException">The keyspace is built in, or the meta group did not answer.</exception>
    public async Task<bool> DropAsync(KeyspaceDrop drop, MonotonicTime until, MonotonicTime deadline,
        ulong followerFence = 0)
    {
        ArgumentNullException.ThrowIfNull(drop);
        var id = new KeyspaceId(drop.KeyspaceId);
        if (Map.Find(id)?.Drop is null)
            await ChangeAsync(new() { DropKeyspace = drop, FollowerFence = followerFence }, deadline);
        if (!await _waits.WaitAsync(() => _replicas.View.Map?.Find(id) is null, until)) return false;
        await AnnounceAsync(Map, deadline);
        return true;
    }

    /// <summary>Returns the size of the keys and values in the ranges that this node leads, by keyspace.</summary>
    public Dictionary<KeyspaceId, long> LedBytes() => _replicas.View.Replicas.Where(replica => replica.View.IsLeader)
        .SelectMany(replica => replica.Machine?.Owned.All ?? [])
        .GroupBy(range => _replicas.View.Map?.Find(range.Descriptor.Keyspace)?.Owner ?? range.Descriptor.Keyspace)
        .ToDictionary(ranges => ranges.Key, ranges => ranges.Sum(range => range.Store.Bytes));

    /// <summary>Answers another node when this node's map has reached a revision.</summary>
    internal async ValueTask<CommandResult> ConfirmMapAsync(ulong revision) => new(CommandStatus.Ok, default)
    {
        Succeeded = await _waits.WaitAsync(() => _replicas.View.Map?.Revision >= revision, _time.Now + NodeTimeout),
    };

    /// <summary>Proposes a change of the cluster map, and waits until this node's map includes it.</summary>
    internal async Task<KeyspaceId> ChangeAsync(ChangeClusterMap change, MonotonicTime deadline)
    {
        var result = await CallAsync(GroupId.Meta, KeyspaceProposals.ForMap(change), deadline);
        if (result.Status != CommandStatus.Ok) throw new NodeException(NodeError.OfRefusedChange(result));
        await Maps.ReadAsync(deadline).AfterEffect();
        return new KeyspaceId(result.Id);
    }

    /// <summary>Finds a keyspace that the call has just created or changed.</summary>
    private (ClusterMap, KeyspaceDescriptor) FindLive(KeyspaceId id) =>
        Map is var map && map.Find(id) is { Drop: null } keyspace ? (map, keyspace)
            : throw new NodeException(new(NodeErrorCode.FailedPrecondition, "the keyspace has been dropped meanwhile")
            {
                OutcomeUnknown = true,
            });

    private Task SendQuotaAsync(ClusterMap map, KeyspaceDescriptor keyspace, MonotonicTime deadline) =>
        keyspace.Quota is not { } quota ? Task.CompletedTask : Task.WhenAll(
            map.Ranges.Where(range => range.Keyspace == keyspace.Id).Select(range => range.Group).Distinct()
                .Select(group => CallAsync(group, new GroupCommand { SetKeyspaceQuota = quota }, deadline)));

    /// <summary>
    /// Waits until every node has the map, so that they can route calls without the meta group. A node that does not
    /// respond is ignored.
    /// </summary>
    private Task AnnounceAsync(ClusterMap map, MonotonicTime deadline)
    {
        // The change has taken effect, so such a node must not use up the caller's time.
        var half = (deadline - _time.Now) / 2;
        var until = _time.Now + (half < NodeTimeout ? half : NodeTimeout);

        return Task.WhenAll(map.Nodes.Where(node => node is { IsExpected: false, IsGivenUp: false }).Select(AskAsync));

        // The await keeps the continuation on the caller's scheduler, which a simulation needs to be deterministic.
        async Task AskAsync(NodeDescriptor node)
        {
            var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _calls.AwaitMapRevision(node.Id, map.Revision, until, (_, _, _) => done.SetResult());
            await done.Task;
        }
    }

    private Task<CommandResult> CallAsync(GroupId group, GroupCommand command, MonotonicTime deadline) =>
        AskAsync(completed => _calls.Call(group, command, deadline, CallRetry.UntilAnswered, completed));
}
