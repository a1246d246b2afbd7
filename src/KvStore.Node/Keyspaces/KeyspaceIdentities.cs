using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Reconciliation;

namespace KvStore.Node.Keyspaces;

/// <summary>
/// Reads linearizably which keyspace has a name, also while the meta group has no quorum. Thread-safe.
/// </summary>
/// <remarks>
/// The local map, which may be outdated, only suggests a keyspace. A group that has a range of that keyspace in a
/// linearizable read proves that the name still referred to it at that moment:
/// <list type="number">
/// <item>Keyspace ids are never reused, and the name and lock scope of an id never change.</item>
/// <item>The meta group frees a name only after every group that owns a range has applied the drop, and such a group
/// never creates a range of the keyspace again.</item>
/// <item>No drop is confirmed during a hand-off of the keyspace, and a hand-off ends only after its source has given up
/// the range. A closed range, or one that the map has already moved, is therefore proof too.</item>
/// </list>
/// Any other answer proves nothing, because the range may have moved or may not exist yet. Only the meta group can
/// report that a keyspace is missing or has been replaced.
/// </remarks>
internal sealed class KeyspaceIdentities(ReplicaRegistry replicas, ConfirmedMap.Reader maps, GroupCalls calls,
    Func<ClusterMap, GroupDescriptor, bool> reachesQuorumOf, ITimeSource time)
{
    /// <summary>How long one group may take before the meta group and the keyspace's other groups are asked.</summary>
    private static readonly TimeSpan FirstTimeout = TimeSpan.FromMilliseconds(100);

    /// <summary>Whether a group's state, which was read linearizably, proves that a keyspace exists.</summary>
    /// <param name="machine">The state of the group.</param>
    /// <param name="map">The cluster map of the group's leader.</param>
    /// <param name="id">The keyspace.</param>
    public static bool ProvesExistence(GroupStateMachine machine, ClusterMap? map, KeyspaceId id)
    {
        if (map is null || MayHaveLostDrops(machine.Reconciliation, map)) return false;
        if (KeyspaceRules.IsGone(map, id) || map.Find(id)?.Drop is not null) return false;

        return machine.Owned.All.Any(range => range.Descriptor.Keyspace == id);
    }

    /// <summary>
    /// A recovery from quorum loss can undo a drop in a group. Only a map that lists that recovery is sure to show the
    /// drop, and the group's leader may still have an older one.
    /// </summary>
    public static bool MayHaveLostDrops(PendingReconciliation group, ClusterMap map)
    {
        var mapListsRecovery = group.RecoveryId == 0
            || map.Recoveries.Any(recovery => recovery.Microseconds == group.RecoveryId);
        return !mapListsRecovery || group.AwaitedGroups.Count > 0 || group.Recoveries > map.Recoveries.Count;
    }

    /// <summary>Returns the keyspace that had the name at some moment during the call, or null if none had.</summary>
    /// <exception cref="NodeException">No group has confirmed the keyspace, and the meta group is down.</exception>
    public async Task<KeyspaceIdentity?> ReadAsync(string name, MonotonicTime deadline)
    {
        if (replicas.View.Map is not { } map || KeyspaceIdentity.Find(map, name) is not { } suggested)
            return await AskMetaGroupAsync(name, deadline);
        var ranges = map.Ranges.Where(range => range.Keyspace == suggested.Id).DistinctBy(range => range.Group);

        var soon = time.Now + calls.RoundTrips.Stretch(FirstTimeout);
        var reachable = ranges.FirstOrDefault(range => reachesQuorumOf(map, map.Find(range.Group)!));
        if (reachable is not null && await ConfirmsAsync(reachable, soon < deadline ? soon : deadline))
            return suggested;

        return await AskAllAsync(suggested, ranges, deadline);
    }

    /// <summary>Returns the first conclusive answer, so that no group without a quorum delays the others.</summary>
    private async Task<KeyspaceIdentity?> AskAllAsync(KeyspaceIdentity suggested, IEnumerable<RangeDescriptor> ranges,
        MonotonicTime deadline)
    {
        var first = new TaskCompletionSource<KeyspaceIdentity?>(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = FailWithoutAnswerAsync([AnswerFromMapAsync(), .. ranges.Select(AnswerFromRangeAsync)]);
        return await first.Task;

        async Task AnswerFromMapAsync() => first.TrySetResult(await AskMetaGroupAsync(suggested.Name, deadline));

        async Task AnswerFromRangeAsync(RangeDescriptor range)
        {
            if (await ConfirmsAsync(range, deadline)) first.TrySetResult(suggested);
        }

        async Task FailWithoutAnswerAsync(Task[] attempts)
        {
            try
            {
                await Task.WhenAll(attempts);
            }
            catch (Exception e)
            {
                first.TrySetException(e);
            }
        }
    }

    private async Task<KeyspaceIdentity?> AskMetaGroupAsync(string name, MonotonicTime deadline) =>
        KeyspaceIdentity.Find((await maps.ReadAsync(deadline)).Map, name);

    /// <summary>Whether the range's group has proved in time that the keyspace exists.</summary>
    private async Task<bool> ConfirmsAsync(RangeDescriptor range, MonotonicTime deadline)
    {
        var done = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        calls.For(range.Group).CheckKeyspace(range, deadline,
            (_, result, error) => done.SetResult(error is null && result.Succeeded));
        return await done.Task;
    }
}
