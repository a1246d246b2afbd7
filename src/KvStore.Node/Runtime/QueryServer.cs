using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Node.Repair;
using KvStore.Node.Reports;
using KvStore.Node.SnapshotReads;
using KvStore.Node.Transactions;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using Kind = KvStore.Node.Peer.GroupQuery.KindOneofCase;

namespace KvStore.Node.Runtime;

/// <summary>Answers the <see cref="GroupQueries"/>, except for copy counts, which the replica's loop answers.</summary>
internal sealed class QueryServer(ReadPath reads, RangeReports reports, KeyspaceOperations keyspaces,
    KeyReads keyReads, Func<ClusterMap?> currentMap, TimeSpan lockTimeout)
    : IQueryServer
{
    public required IndexStepServer IndexSteps { private get; init; }

    public required EntryServer Entries { private get; init; }

    public required PreviewServer Previews { private get; init; }

    public required RecordServer Records { private get; init; }

    public required LostRecordServer LostRecords { private get; init; }

    public void Serve(GroupQuery query, Action<CommandResult, NodeError?> completed)
    {
        if (query.Preview is { Linearizable: false } preview) Previews.Serve(preview, completed);
        else if (query.EntryFetch is { } fetch) Entries.Serve(fetch, completed);
        else _ = ServeAsync(query, completed);
    }

    private async Task ServeAsync(GroupQuery query, Action<CommandResult, NodeError?> completed)
    {
        CommandResult result;
        try
        {
            result = await AnswerAsync(query);
        }
        catch (Exception e)
        {
            completed(default, reads.ErrorOf(e, outcomeUnknown: query.KindCase == Kind.IndexStep));
            return;
        }
        completed(result, null);
    }

    private ValueTask<CommandResult> AnswerAsync(GroupQuery query) => query.KindCase switch
    {
        Kind.StatisticsOfGroup => ValueTask.FromResult(reports.Answer(new GroupId(query.StatisticsOfGroup))),
        Kind.AwaitedMapRevision => keyspaces.ConfirmMapAsync(query.AwaitedMapRevision),
        Kind.IndexStep => IndexSteps.ServeAsync(query.IndexStep),
        Kind.Preview => Previews.ServeLinearizableAsync(query.Preview),
        Kind.MapRevisionOfLeader => ReadMapRevisionAsync(),
        Kind.InheritedHoldsOfGroup => reads.InspectAsync(new GroupId(query.InheritedHoldsOfGroup),
            ReadConsistency.Linearizable, static (machine, _) => ListInheritedHolds(machine), CancellationToken.None),
        Kind.BackupsOfGroup => reads.InspectAsync(new GroupId(query.BackupsOfGroup), ReadConsistency.Linearizable,
            static (machine, _) => ListBackups(machine), CancellationToken.None),
        Kind.RangesOfGroup => ListRangesAsync(new GroupId(query.RangesOfGroup)),
        Kind.KeyRead => keyReads.ServeAsync(query.KeyRead),
        Kind.GroupRevisions => keyReads.ServeAsync(query.GroupRevisions),
        Kind.RecordFetch => Records.ServeAsync(query.RecordFetch),
        Kind.LostRecords => LostRecords.ServeAsync(query.LostRecords),
        _ when query.KeyspaceCheck is { } check => CheckKeyspaceAsync(check),
        _ => CheckRangeAsync(query),
    };

    private ValueTask<CommandResult> CheckKeyspaceAsync(KeyspaceCheck check) =>
        reads.InspectAsync(new GroupId(check.GroupId), ReadConsistency.Linearizable, (machine, _) =>
            new CommandResult(CommandStatus.Ok, default)
            {
                Succeeded = KeyspaceIdentities.ProvesExistence(machine, currentMap(), new KeyspaceId(check.KeyspaceId)),
            }, CancellationToken.None);

    private ValueTask<CommandResult> ReadMapRevisionAsync() =>
        reads.InspectAsync(GroupId.Meta, ReadConsistency.Linearizable, static (machine, _) =>
            new CommandResult(CommandStatus.Ok, new Revision(machine.Map?.Revision ?? 0)), CancellationToken.None);

    /// <summary>
    /// Lists the retention holds (history kept for continuous backups) that a new keyspace inherits. They are read from
    /// the range of the <c>system</c> keyspace, because that range never moves, and every backup that covers all
    /// keyspaces has a hold on it.
    /// </summary>
    private static CommandResult ListInheritedHolds(GroupStateMachine machine)
    {
        var holds = machine.Owned.All.Where(range => range.Descriptor.Keyspace == KeyspaceId.System)
            .SelectMany(range => range.Held.Holds).Where(hold => hold is { FollowsKeyspaces: true, IsLost: false })
            .Select(hold => new InheritedHold
            {
                Name = hold.Name, Log = hold.Log, Run = hold.Run, SavedSecond = hold.SavedSecond,
                ReadableVersion = hold.ReadableVersion,
            });
        return new CommandResult(CommandStatus.Ok, default)
        {
            Response = new KeyspaceOrigin { Holds = { holds } }.ToByteArray(),
        };
    }

    /// <summary>A node of release 0.9.0 asks for the running backups before it creates a per-tenant index.</summary>
    private static CommandResult ListBackups(GroupStateMachine machine)
    {
        var listed = new GroupBackups();
        foreach (var range in machine.Owned.All.DistinctBy(range => range.Descriptor.Keyspace))
        {
            var keyspace = range.Descriptor.Keyspace.Value;
            listed.KeyspaceIds.Add(keyspace);
            listed.Backups.Add(range.Held.Holds.Where(hold => !hold.IsLost).Select(hold =>
                new RunningBackup { Name = hold.Name, KeyspaceId = keyspace, ReadableVersion = hold.ReadableVersion }));
        }

        return new CommandResult(CommandStatus.Ok, default) { Response = listed.ToByteArray() };
    }

    private ValueTask<CommandResult> CheckRangeAsync(GroupQuery check)
    {
        var keys = check.Intervals.Select(interval => new KeySpan(interval.Start.Memory, interval.End.Memory));
        return reads.ReadHistoryAsync(new RangeRoute(new RangeId(check.Route.RangeId), check.Route.Epoch),
            check.Quorum ? ReadConsistency.Quorum : ReadConsistency.Linearizable, check,
            static (owned, check) => ValueTask.FromResult(Evaluate(owned, check)),
            new AwaitedKeys(keys, lockTimeout), CancellationToken.None);
    }

    private ValueTask<CommandResult> ListRangesAsync(GroupId group) =>
        reads.InspectAsync(group, ReadConsistency.Linearizable, static (machine, _) =>
        {
            var owned = new RangeList
            {
                Ranges = { machine.Owned.All.Select(range => range.Descriptor.ToRecord()) },
                LastEndedHandOff = machine.HandOffs.LastEnded,
                // A lease is shared if keys in other groups may be attached to it. That includes a lease without keys,
                // because its first key may be attached in any group.
                OwnsNoSharedLeases = !machine.Leases.All.Any(lease => lease is { IsOwn: true, Keyspace.Value: 0 }
                    and { Phase: LeasePhase.Live } and ({ Users.Count: > 0 } or { Keys.Count: 0 })),
            };
            return new CommandResult(CommandStatus.Ok, default) { Response = owned.ToByteArray() };
        }, CancellationToken.None);

    private static CommandResult Evaluate(OwnedRange owned, GroupQuery check)
    {
        var (since, revision) = (new Revision(check.Since), owned.Store.Revision);
        var isUnchanged = check.HasSince && check.Intervals
            .Select(interval => new KeyBounds(interval.Start.Memory, interval.End.Memory))
            .All(keys => owned.Store.IsUnchanged(keys.Start, keys.End, owned.StoredRevision(keys, since), revision));
        return new CommandResult(CommandStatus.Ok, revision) { Succeeded = isUnchanged };
    }
}
