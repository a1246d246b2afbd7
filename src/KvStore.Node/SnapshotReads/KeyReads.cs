using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transactions;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using ValueMessage = KvStore.StateMachine.Protos.Commands.KeyValue;

namespace KvStore.Node.SnapshotReads;

/// <summary>
/// Reads keys at the leader of their group, on behalf of any node and without a log entry. Unlike the reads of clients,
/// it can read the entries of indexes. Each call throws <see cref="NodeException"/>.
/// </summary>
internal sealed class KeyReads(ReplicaRegistry replicas, ReadPath reads, GroupCalls calls, TimeSpan lockTimeout,
    ITimeSource time)
{
    public async Task<KeyReadResult> ReadAsync(GroupId group, KeyRead read, MonotonicTime deadline)
    {
        try
        {
            if (replicas.View.Find(group) is { View.IsLeader: true } && time.Now < deadline)
                return await ReadHereAsync(read);
        }
        catch (NodeException e) when (e.Error.Code is NodeErrorCode.NotLeader or NodeErrorCode.Unavailable)
        {
            // The call below finds the leader, and repeats the read until the deadline.
        }
        var reply = await CallTasks.AskAsync(completed =>
            calls.For(group).QueryForClient(group, new GroupQuery { KeyRead = read }, deadline, completed));
        return KeyReadResult.Parser.ParseFrom(reply.Response);
    }

    /// <summary>Answers a read that has arrived as a call.</summary>
    public async ValueTask<CommandResult> ServeAsync(KeyRead read)
    {
        // Leave the worker of the calls, which would otherwise wait for the whole read.
        if (read.Keys.Count != 1) await Task.Yield();
        return new CommandResult(CommandStatus.Ok, default) { Response = (await ReadHereAsync(read)).ToByteArray() };
    }

    /// <summary>Answers a <see cref="GroupRevisionsRead"/> between two log entries, on the apply worker.</summary>
    public ValueTask<CommandResult> ServeAsync(GroupRevisionsRead read) => reads.InspectAsync(new GroupId(read.GroupId),
        ReadConsistency.Linearizable, (machine, _) => RevisionsOf(machine, read), CancellationToken.None);

    private static CommandResult RevisionsOf(GroupStateMachine machine, GroupRevisionsRead read)
    {
        var answer = new GroupRevisions();
        foreach (var range in read.Ranges)
        {
            if (machine.Owned.Find(new RangeId(range.Route.RangeId)) is not { IsClosed: false } owned
                || owned.Descriptor.Epoch != range.Route.Epoch || machine.Reconciliation.BlocksRequests
                || (machine.Parts.Open is { } open && range.Intervals.Any(
                    keys => BlockedReads.FindWriters(open, owned.Descriptor, SpanOf(keys)) is not null)))
                return new CommandResult(CommandStatus.Ok, default);
            answer.Revisions.Add(owned.Store.Revision.Value);
        }
        return new CommandResult(CommandStatus.Ok, default) { Succeeded = true, Response = answer.ToByteArray() };
    }

    private static KeySpan SpanOf(CheckedInterval keys) => KeySpan.Interval(keys.Start.Memory, keys.End.Memory);

    /// <summary>Returns the requested revision, or its successor if a merge has skipped it for all keys.</summary>
    private static Revision StoredRevisionOf(OwnedRange owned, KeyRead read)
    {
        var requested = new Revision(read.Revision);
        return read.Interval is { } keys
            ? owned.StoredRevision(new KeyBounds(keys.Start.Memory, keys.End.Memory), requested)
            : new Revision(read.Keys.Min(key => owned.StoredRevision(key.Span, requested).Value));
    }

    private ValueTask<KeyReadResult> ReadHereAsync(KeyRead read)
    {
        var keys = read.Interval is { } interval ? [SpanOf(interval)]
            : read.Keys.Select(key => new KeySpan(key.Memory));
        return reads.ReadHistoryAsync(new RangeRoute(new RangeId(read.Route.RangeId), read.Route.Epoch),
            ReadConsistency.Linearizable, (Reader: this, Read: read),
            static (owned, asked) => asked.Reader.ReadStoreAsync(owned, asked.Read),
            read.HasRevision ? AwaitedKeys.None : new AwaitedKeys(keys, lockTimeout), CancellationToken.None);
    }

    private async ValueTask<KeyReadResult> ReadStoreAsync(OwnedRange owned, KeyRead read)
    {
        var replica = replicas.View.Find(owned.Descriptor.Group) ?? throw new NodeException(NodeErrorCode.NotLeader,
            $"this node has no replica of group {owned.Descriptor.Group}");
        // A standby needs these reads for its own indexes, so it refuses a client's query before the query starts.
        if (owned.Role is { IsReplaced: true }) replica.RequireCurrent(ReadConsistency.Linearizable);
        replica.Load.CountRead(owned.Descriptor.Id, (read.Interval?.Start ?? read.Keys[0]).Span);
        var at = read.HasRevision ? StoredRevisionOf(owned, read) : owned.Store.Revision;
        if (read.HasRevision) owned.RequireReadable(at);
        var result = new KeyReadResult { Revision = read.HasRevision ? read.Revision : at.Value };
        if (read.Interval is not { } interval)
        {
            var values = new KeyValue?[read.Keys.Count];
            var count = await owned.Store.GetManyAsync(read.Keys.Select(key => key.Memory).ToArray(), values,
                (int)read.BytesMax, at);
            if (read.MayBeEmpty && values.Take(count).Sum(value => value?.Value.Length ?? 0) > read.BytesMax) count--;
            result.Values.Add(values.Take(count).Select(value => value is { } found ? ToMessage(found) : new()));
            return result;
        }

        using var snapshot = owned.Store.Snapshot(at);
        (var page, result.More) = await snapshot.ReadPageAsync(interval.Start.Memory, interval.End.Memory,
            read.Descending ? ScanOrder.Descending : ScanOrder.Ascending,
            read.CountOnly ? ScanContent.KeysOnly : ScanContent.KeysAndValues, (int)read.Limit, read.BytesMax);
        result.Count = (uint)page.Count;
        result.Values.Add((read.CountOnly ? page.TakeLast(1) : page).Select(ToMessage));
        return result;

        ValueMessage ToMessage(KeyValue value) => new()
        {
            Key = UnsafeByteOperations.UnsafeWrap(value.Key), Value = UnsafeByteOperations.UnsafeWrap(value.Value),
            CreateRevision = value.Create.Value, ModRevision = value.Modified.Value, Version = value.Version,
            Lease = value.Lease,
            TtlMs = value.Deadline == 0 ? 0
                : KeyTtl.RemainingMilliseconds(value.Deadline, replica.KeyTimeAt(time.Now)),
        };
    }
}
