using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using KeyValue = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.Indexes;

/// <summary>
/// Maintains and builds the indexes of a standby. Any node can do so. Each call throws <see cref="NodeException"/>.
/// </summary>
/// <remarks>
/// A standby has one writer, which repeats a step until it is complete, so no locks are needed:
/// <list type="number">
/// <item>
/// A record loses its old entries before it is written, and gets all its entries afterwards. An interrupted write
/// therefore leaves no stale entry, and its repetition adds the missing ones.
/// </item>
/// <item>
/// Every command carries the follower's batch, so a group refuses a delayed change once it has applied a newer one.
/// </item>
/// <item>
/// A step is not replayed in commit order, so two records can have one unique value until it ends. The second record
/// is deferred until then. Only a duplicate that remains makes the index fail.
/// </item>
/// </list>
/// </remarks>
internal sealed class StandbyIndexes(GroupCalls calls, KeyspaceOperations keyspaces, ConsistentReads reads)
{
    private const int PageRecordsMax = 1024, PageBytesMax = 1 << 20;

    /// <summary>Writes a follower's records to one range, together with their entries.</summary>
    /// <param name="map">A map with every index that was created before the batch began.</param>
    /// <param name="command">The records.</param>
    /// <param name="deadline">The time by which all groups must have answered.</param>
    public async Task ReplicateAsync(ClusterMap map, Replicate command, MonotonicTime deadline)
    {
        var range = map.Find(new RangeId(command.RangeId))!;
        var schemas = Maintained(map).Where(index => KeyspaceOf(index) == range.Keyspace)
            .Select(index => index.Schema).ToList();
        var records = command.Records.ToLookup(record => schemas.Exists(schema => schema.Covers(record.Key.Span)));
        command.Records.Clear();
        // Even without records, this command keeps a delayed batch from changing the values that are read next.
        await WriteAsync(records[false]);
        await WriteIndexedAsync([.. records[true]]).AfterEffect();

        async Task WriteIndexedAsync(List<ReplicatedRecord> rest)
        {
            while (rest.Count > 0)
            {
                var stored = await GetAsync(range.Keyspace, rest.Select(record => record.Key.ToByteArray()), deadline);
                (var page, rest) = (rest[..stored.Count], rest[stored.Count..]);
                var entries = new ReplicatedEntries(calls, map, command.Fence, command.Batch, deadline);
                await entries.RemoveOutdatedAsync(schemas, stored.Zip(page));
                await WriteAsync(page);
                await entries.AddMissingAsync(schemas,
                    page.Where(record => record.Version > 0).Select(record => (record.Key, record.Value)));
                await entries.DeferUnindexedAsync();
            }
        }

        Task WriteAsync(IEnumerable<ReplicatedRecord> some) => StandbyProposals.SendAsync(calls,
            [(range.Group, new GroupCommand { Replicate = new(command) { Records = { some } } })], deadline);
    }

    /// <summary>Does the work that must precede a change of a standby's role.</summary>
    /// <param name="map">A map with the role that is about to be replaced.</param>
    /// <param name="next">The new role.</param>
    /// <param name="deadline">The time by which all groups must have answered.</param>
    public async Task PrepareAsync(ClusterMap map, ClusterRoleRecord next, MonotonicTime deadline)
    {
        if (next is { Kind: ClusterRoleKind.Primary, ConsistentBatch: 0 })
        {
            // The last step may have been interrupted, and nobody will repeat it.
            foreach (var index in Maintained(map)) await ReplaceAsync(map, index, deadline);
        }
        else if (next is { Step: > 0, ConsistentBatch: > 0 })
        {
            await Task.WhenAll(IndexOperations.Current(map).Select(index => index.State switch
            {
                IndexState.Dropping => Task.CompletedTask,
                IndexState.Failed => RebuildIfCorrectedAsync(map, index, deadline),
                _ => AddDeferredAsync(map, index, next.ConsistentBatch, deadline),
            }));
        }
        else if (next is { Step: > 0, Load: not null })
        {
            // An index without records is complete, and the load maintains it. It then needs no build.
            foreach (var index in Maintained(map).Where(index => index.State == IndexState.Building))
                if (await FirstPageAsync(KeyspaceOf(index), index.Schema.Records, deadline) is [])
                    await SaveAsync(map, new() { IndexId = index.Id.Value, Phase = IndexPhase.Ready }, deadline);
        }
    }

    /// <summary>Indexes the first records of an interval within one range.</summary>
    /// <returns>Null if the follower is applying a step, so that the build has to wait.</returns>
    public async Task<IndexStepResult?> BuildStepAsync(ClusterMap map, IndexDescriptor index, KeyBounds keys,
        MonotonicTime deadline)
    {
        if (map.Role is not { ConsistentBatch: > 0 } role) return null;
        var page = await ScanAsync(KeyspaceOf(index), keys, deadline);
        var entries = new ReplicatedEntries(calls, map, role.Fence, role.ConsistentBatch, deadline);
        try
        {
            await entries.AddMissingAsync([index.Schema], page.Values.Select(record => (record.Key, record.Value)));
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.FailedPrecondition)
        {
            return null;
        }
        if (entries.Failure is not null && !await HasSameRoleAsync(map, deadline)) return null;
        return new(page.Values.Count, page.Rest is { IsEmpty: false } rest ? IndexSteps.Bound(rest.Start.Span) : null,
            entries.Failure);
    }

    private static IEnumerable<IndexDescriptor> Maintained(ClusterMap map) =>
        map.Indexes.Where(index => index.State is IndexState.Building or IndexState.Ready);

    private static KeyspaceId KeyspaceOf(IndexDescriptor index) => new(index.Definition.KeyspaceId);

    private async Task AddDeferredAsync(ClusterMap map, IndexDescriptor index, ulong batch, MonotonicTime deadline)
    {
        var entries = new ReplicatedEntries(calls, map, map.Role!.Fence, batch, deadline);
        while (await FirstPageAsync(index.Id, DeferredRecords.Marks, deadline) is [_, ..] marks)
        {
            var keys = marks.Select(mark => index.Schema.RecordKeyOf(mark.Value.Span)).ToList();
            var records = await GetAsync(KeyspaceOf(index), keys, deadline);
            await entries.AddMissingAsync([index.Schema],
                records.OfType<KeyValue>().Select(record => (record.Key, record.Value)));
            if (entries.Failure is not null) break;
            await entries.RemoveMarksAsync(index.Schema, keys[..records.Count]);
        }
        if (entries.Failure is { } failure && await HasSameRoleAsync(map, deadline))
            await SaveAsync(map, new(index.Progress) { Phase = IndexPhase.Failed, Failure = failure }, deadline);
    }

    /// <summary>
    /// Restarts a failed build when its cause is gone. A definition can arrive before the write that made room for it,
    /// and an operator cannot create an index on a standby.
    /// </summary>
    private async Task RebuildIfCorrectedAsync(ClusterMap map, IndexDescriptor index, MonotonicTime deadline)
    {
        var (schema, failure) = (index.Schema, index.Progress.Failure);
        var (record, other) = (await ReadAsync(failure.Key), await ReadAsync(failure.OtherKey));
        var isInvalid = record is not null && schema.Derive(record.Key.Span, record.Value.Span, out _) is not null;
        if (!isInvalid && !new SortedSet<byte[]>(schema.EntriesOf(record), ByteOrder.Instance)
            .Overlaps(schema.EntriesOf(other)))
            await ReplaceAsync(map, index, deadline);

        async Task<KeyValue?> ReadAsync(ByteString key) =>
            key.IsEmpty ? null : (await GetAsync(KeyspaceOf(index), [key.ToByteArray()], deadline))[0];
    }

    /// <summary>Whether the follower has begun no further step, so that the earlier reads saw one state.</summary>
    private async Task<bool> HasSameRoleAsync(ClusterMap map, MonotonicTime deadline) =>
        map.Role!.Equals((await keyspaces.Maps.ReadAsync(deadline)).Map.Role);

    private Task<KeyspaceId> SaveAsync(ClusterMap map, IndexProgress progress, MonotonicTime deadline) =>
        keyspaces.ChangeAsync(new() { SetIndexProgress = progress, FollowerFence = map.Role!.Fence }, deadline);

    private Task<KeyspaceId> ReplaceAsync(ClusterMap map, IndexDescriptor index, MonotonicTime deadline) =>
        keyspaces.ChangeAsync(IndexOperations.Replacement(map, index), deadline);

    private Task<List<KeyValue?>> GetAsync(KeyspaceId keyspace, IEnumerable<byte[]> keys, MonotonicTime deadline) =>
        reads.RunUncheckedAsync(read => read.GetAsync(keyspace, [.. keys], PageBytesMax), deadline);

    private Task<ScannedKeys> ScanAsync(KeyspaceId keyspace, KeyBounds keys, MonotonicTime deadline) =>
        reads.RunUncheckedAsync(
            read => read.ScanAsync(keyspace, keys, ScanOrder.Ascending, PageRecordsMax, PageBytesMax), deadline);

    /// <summary>Reads the first keys of an interval. The result is empty only if none of its ranges has any.</summary>
    private async Task<IReadOnlyList<KeyValue>> FirstPageAsync(KeyspaceId keyspace, KeyBounds keys,
        MonotonicTime deadline)
    {
        var page = await ScanAsync(keyspace, keys, deadline);
        while (page is { Values: [], Rest: { IsEmpty: false } rest }) page = await ScanAsync(keyspace, rest, deadline);
        return page.Values;
    }
}
