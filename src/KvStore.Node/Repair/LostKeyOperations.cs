using KvStore.Node.Calls;
using KvStore.Node.Indexes;
using KvStore.Node.Keyspaces;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.Node.Repair;

/// <summary>
/// Lists the records of a group that have no intact copy, and accepts their loss. Any node can do so. Each call throws
/// <see cref="NodeException"/>.
/// </summary>
internal sealed class LostKeyOperations(KeyspaceOperations keyspaces, GroupCalls calls)
{
    /// <returns>The page, and a cluster map that was current when the call began.</returns>
    public async Task<(LostRecordPage Page, ClusterMap Map)> ListAsync(LostRecordQuery query, MonotonicTime deadline)
    {
        var group = new GroupId(query.GroupId);
        var map = (await keyspaces.Maps.ReadAsync(deadline)).Map;
        if (map.Find(group) is null) throw new NodeException(NodeErrorCode.NotFound, $"there is no group {group}");

        var result = await CallTasks.AskAsync(
            completed => calls.Query(group, new GroupQuery { LostRecords = query }, deadline, completed));
        return (LostRecordPage.Parser.ParseFrom(result.Response ?? []), map);
    }

    /// <summary>
    /// Removes the records of one page. A record stays listed until the last step, so a repetition completes a call
    /// that was interrupted:
    /// <list type="number">
    /// <item>The affected indexes are replaced, because the entries of a lost value cannot be derived. Their builds
    /// cannot pass a lost key, so no new index has an entry of it.</item>
    /// <item>Each key is deleted unless it has been written since.</item>
    /// <item>Each range is compacted, which discards the lost versions.</item>
    /// </list>
    /// </summary>
    public async Task<AcceptedLoss> AcceptAsync(LostRecordQuery query, UnconfirmedLoss unconfirmed,
        MonotonicTime deadline)
    {
        var (page, map) = await ListAsync(query, deadline);
        if (page.UnconfirmedNodes.Count > 0 && unconfirmed == UnconfirmedLoss.Refuse)
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"node {string.Join(" and node ", page.UnconfirmedNodes)} may have intact copies of the lost keys of "
                + $"group {query.GroupId}; start all nodes and let them catch up, or force the deletion");
        if (page.Versions.Any(IsCurrent) && GroupRole.IsStandby(map.Role))
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                "a standby cannot delete keys; write the lost keys again in the primary, which replaces them here");

        return await RemoveAsync(new GroupId(query.GroupId), page, map, deadline).AfterEffect();
    }

    public static bool IsCurrent(LostKeyVersion lost) => lost.Revision == lost.NewestRevision;

    private async Task<AcceptedLoss> RemoveAsync(GroupId group, LostRecordPage page, ClusterMap map,
        MonotonicTime deadline)
    {
        var affected = IndexOperations.Current(map).Where(index => index.State != IndexState.Dropping
            && page.Versions.Any(lost => IsCurrent(lost) && Concerns(lost, index))).ToList();
        foreach (var index in affected) await keyspaces.ChangeAsync(IndexOperations.Replacement(map, index), deadline);

        var deleted = 0L;
        foreach (var ofRange in page.Versions.GroupBy(lost => lost.Route))
            deleted += await RemoveFromRangeAsync(group, ofRange.Key, [.. ofRange], deadline);
        return new AcceptedLoss(deleted, [.. affected.Select(index => IndexName.Of(index.Definition))], page.Last);
    }

    /// <summary>Whether the lost value is a record or an entry of the index.</summary>
    private static bool Concerns(LostKeyVersion lost, IndexDescriptor index) => lost.KeyspaceId == index.Id.Value
        || (lost.KeyspaceId == index.Definition.KeyspaceId && index.Schema.Covers(lost.Key.Span));

    /// <returns>The number of deleted keys.</returns>
    private async Task<long> RemoveFromRangeAsync(GroupId group, Route route, List<LostKeyVersion> versions,
        MonotonicTime deadline)
    {
        // The entries of a replaced index are dropped with it.
        var keys = versions.Where(lost => IsCurrent(lost) && !new StateMachine.KeyspaceId(lost.KeyspaceId).IsIndex)
            .Select(lost => new KeyValue { Key = lost.Key, ModRevision = lost.Revision }).ToList();
        var deletion = keys.Count == 0 ? default
            : await ProposeAsync(group, new() { DeleteLostKeys = new() { Route = route, Keys = { keys } } }, deadline);

        var superseding = versions.Where(lost => !IsCurrent(lost)).Select(lost => lost.NewestRevision)
            .Append(deletion.Count > 0 ? deletion.Revision.Value : 0).Max();
        if (superseding == 0) return 0;

        // A retention hold cannot keep a lost version, because no backup, move or replica copy could read past it.
        var compaction = new CompactRange
        {
            RangeId = route.RangeId,
            Epoch = route.Epoch,
            Revision = superseding,
            BeyondHolds = true,
        };
        await ProposeAsync(group, new() { CompactRange = compaction }, deadline);
        return deletion.Count;
    }

    private async Task<CommandResult> ProposeAsync(GroupId group, GroupCommand command, MonotonicTime deadline)
    {
        var result = await CallTasks.AskAsync(
            completed => calls.Call(group, command, deadline, CallRetry.UntilAnswered, completed));
        return result.Status switch
        {
            CommandStatus.Ok => result,
            CommandStatus.EpochNotMatch => throw new NodeException(NodeErrorCode.Unavailable,
                $"a range of group {group} is being split, moved or merged; try again later"),
            _ => throw new NodeException(NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result,
                $"group {group} has refused to remove the lost keys ({result.Status})")),
        };
    }
}
