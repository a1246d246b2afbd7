using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Node.Replicas;
using KvStore.Node.Routing;
using KvStore.Raft;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.Node.Indexes;

/// <summary>
/// Creates, describes and drops indexes. Any node can do so. Once the meta group has recorded a change, the leaders
/// complete it even if the caller is gone. Each call throws <see cref="NodeException"/>.
/// </summary>
internal sealed class IndexOperations(ReplicaRegistry replicas, KeyspaceOperations keyspaces, HandOffWaits waits,
    Func<DateTimeOffset> wallClock)
{
    /// <summary>Declares an index unless it exists, or builds it again if its build has failed.</summary>
    public async Task<IndexDescriptor> CreateAsync(IndexDefinition definition, MonotonicTime deadline,
        ulong followerFence = 0, IndexOrigin origin = IndexOrigin.New)
    {
        if (IndexRules.Problem(definition) is { } problem)
            throw NodeException.Invalid(problem.Message);
        var name = IndexName.Of(definition);
        var map = (await keyspaces.Maps.ReadAsync(deadline)).Map;
        var existing = name.FindIn(map);
        var isRestored = origin != IndexOrigin.New;
        if (existing is { State: IndexState.Building or IndexState.Ready } && existing.Definition.Equals(definition)
            && !isRestored)
            return existing;

        var create = new CreateIndex
        {
            Definition = definition, Replaces = existing is { State: IndexState.Failed } ? existing.Id.Value : 0,
            IsRestored = isRestored, WasEnforced = isRestored && origin == IndexOrigin.RestoredEnforced,
        };
        try
        {
            await keyspaces.ChangeAsync(new() { CreateIndex = create, FollowerFence = followerFence }, deadline);
        }
        catch (NodeException e) when (e.Error.Reason is NodeErrorReason.AlreadyExists or NodeErrorReason.IndexNotReady)
        {
            throw new NodeException(e.Error with { Index = name.Name });
        }
        return await RequireAsync(name, deadline).AfterEffect();
    }

    /// <summary>Returns the index, as of some time after the call began.</summary>
    /// <param name="name">The name of the index.</param>
    /// <param name="deadline">The time by which the meta group must have answered.</param>
    /// <param name="until">The time up to which the call waits for the end of a build.</param>
    public async Task<IndexDescriptor> DescribeAsync(IndexName name, MonotonicTime deadline,
        MonotonicTime until = default)
    {
        (await keyspaces.Maps.ReadAsync(deadline)).RequireIndex(name);
        await waits.WaitAsync(() => name.FindIn(replicas.View.Map)?.State != IndexState.Building, until);
        return await RequireAsync(name, deadline);
    }

    /// <summary>Begins a drop unless it has begun already. Returns false if the index does not exist.</summary>
    /// <param name="name">The name of the index.</param>
    /// <param name="deadline">The time by which the meta group must have answered.</param>
    /// <param name="until">The time up to which the call waits for the end of the drop.</param>
    /// <param name="followerFence">The fence of a standby's follower, or 0 for any other caller.</param>
    public async Task<bool> DropAsync(IndexName name, MonotonicTime deadline, MonotonicTime until = default,
        ulong followerFence = 0)
    {
        if (name.FindIn((await keyspaces.Maps.ReadAsync(deadline)).Map) is not { } index) return false;
        var drop = new KeyspaceDrop { KeyspaceId = index.Id.Value, UnixTimeMs = wallClock().ToUnixTimeMilliseconds() };
        await keyspaces.DropAsync(drop, until, deadline, followerFence);
        return true;
    }

    /// <summary>Returns a ready index. The meta group is asked only if this node's map does not show one.</summary>
    public async ValueTask<IndexDescriptor> RequireReadyAsync(IndexName name, MonotonicTime deadline)
    {
        if (name.FindIn(replicas.View.Map) is { State: IndexState.Ready } known) return known;
        return RequireReady(name, (await ConfirmMapAsync(name, deadline)).RequireIndex(name), FailureDetail.Cause);
    }

    /// <summary>Returns a map that can deny the name of an index.</summary>
    public async Task<ConfirmedMap> ConfirmMapAsync(IndexName name, MonotonicTime deadline)
    {
        var confirmed = await keyspaces.Maps.ReadAsync(deadline);
        // The caller has taken the keyspace's id from a cached map.
        return KeyspaceRules.IsGone(confirmed.Map, name.Keyspace) ? throw PendingDenials.Vanished() : confirmed;
    }

    public static IndexDescriptor RequireReady(IndexName name, IndexDescriptor index, FailureDetail detail)
    {
        var problem = index.State switch
        {
            IndexState.Ready => null,
            IndexState.Building => "is being built; kvctl index list shows the progress",
            IndexState.Dropping => "is being dropped",
            _ when detail == FailureDetail.None => "could not be built. A user who may read the records of all tenants "
                + "sees the cause with kvctl index list, and must create the index again",
            _ => $"could not be built: {index.Progress.Failure.Message}. Then create the index again",
        };
        return problem is null ? index : throw NotReady(name, problem,
            index.State == IndexState.Building ? NodeErrorCode.Unavailable : NodeErrorCode.FailedPrecondition);
    }

    /// <summary>Returns the current role of a standby. In any other cluster, it returns null without a call.</summary>
    public async ValueTask<ClusterRoleRecord?> ReadStandbyRoleAsync(MonotonicTime deadline) =>
        GroupRole.IsStandby(replicas.View.Map?.Role) ? (await keyspaces.Maps.ReadAsync(deadline)).Map.Role : null;

    public static NodeException NotReady(IndexName name, string problem, NodeErrorCode code) =>
        new(new NodeError(code, $"the index {name} {problem}")
        {
            Reason = NodeErrorReason.IndexNotReady, Index = name.Name,
            RetryAfter = code == NodeErrorCode.Unavailable ? TimeSpan.FromMilliseconds(200) : default,
        });

    /// <summary>Returns the change that replaces an index with an empty one, which is then built.</summary>
    public static ChangeClusterMap Replacement(ClusterMap map, IndexDescriptor index) => new()
    {
        CreateIndex = new() { Definition = index.Definition, Replaces = index.Id.Value },
        FollowerFence = GroupRole.IsStandby(map.Role) ? map.Role!.Fence : 0,
    };

    /// <summary>Returns the indexes of a map, without those that a rebuild has replaced.</summary>
    public static IEnumerable<IndexDescriptor> Current(ClusterMap? map) =>
        (map?.Indexes ?? []).Where(index => IndexName.Of(index.Definition).FindIn(map) == index);

    /// <summary>Returns the index's newest local state, and asks the meta group only to deny it.</summary>
    private async Task<IndexDescriptor> RequireAsync(IndexName name, MonotonicTime deadline) =>
        name.FindIn(replicas.View.Map) ?? (await keyspaces.Maps.ReadAsync(deadline)).RequireIndex(name);
}
