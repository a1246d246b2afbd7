using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Migration;

/// <summary>Applies the steps of a migration from etcd. Each step may be duplicated or delayed.</summary>
internal sealed class MigrationCommands(RangeTable ranges, MigratedLeases leases, StateHasher hash,
    EntryContext entry)
{
    /// <summary>The revision of an empty etcd cluster.</summary>
    private static readonly Revision First = new(1);

    /// <summary>The error for a client's write or lease grant during a migration.</summary>
    public static CommandResult Closed(EntryContext entry) =>
        entry.Refuse(new Refusal(RefusalCode.NothingChanged, new Refusal(RefusalCode.Migrating)));

    private static readonly CommandResult TryAgain = new(CommandStatus.EpochNotMatch, default);

    public CommandResult Apply(Migrate command, LogIndex index)
    {
        if (ranges.Find(new RangeRoute(new RangeId(command.RangeId), command.Epoch)) is not { } range) return TryAgain;
        if (command.StepCase == Migrate.StepOneofCase.None) return Progress(range);
        if (command.Begin is { } begin) return Begin(range, begin, index);
        if (range.Properties.Migration is not { } migration || migration.Id != command.Migration)
            return command.Abandon is not null ? Progress(range) : entry.Refuse(new(RefusalCode.MigrationAbandoned));
        if (migration.IsCompleted)
            return command.Abandon is null ? Progress(range) : entry.Refuse(new(RefusalCode.MigrationCompleted));
        if (command.Abandon is not null) return Abandon(range, index);
        if (range.Revision != migration.Revision)
            return entry.Refuse(new(RefusalCode.MigrationInterrupted));
        var refusal = command.Load is { } load
            ? migration.Load(range, load, CommandLimits.Frozen(range.Descriptor.IsEtcd, entry.ClusterVersion), hash)
            : Complete(range, migration, command.Complete);
        return refusal is null ? Progress(range) : entry.Refuse(refusal);
    }

    private CommandResult Begin(HostedRange range, BeginMigration command, LogIndex index)
    {
        if (range.IsMigrating) return Progress(range);
        if (range.Store.Keys > 0) return entry.Refuse(new(RefusalCode.KeyspaceHasKeys, range.Store.Keys));
        if (leases.CountIn(range) is > 0 and var count)
            return entry.Refuse(new(RefusalCode.KeyspaceHasLeases, count));
        var incarnation = new RangeIncarnation(index.Value);
        if (range.Leaving is not null || !ranges.IsUnused(incarnation)) return TryAgain;
        if (range.Revision > First || range.OldestRevision > Revision.Zero) range = Clear(range, incarnation);
        range.RaiseTo(First);
        var migration = new RangeMigration(new MigrationState
        {
            Id = index.Value, Source = command.Source, BaseRevision = command.BaseRevision, Revision = First.Value,
        });
        ranges.Set(range, range.Properties with { Migration = migration });
        hash.Change(StateChangeKind.MigrationBegun, range.Store.Incarnation.Value, index.Value, command.BaseRevision);
        return Progress(range);
    }

    private CommandResult Abandon(HostedRange range, LogIndex index)
    {
        var incarnation = new RangeIncarnation(index.Value);
        if (!ranges.IsUnused(incarnation)) return TryAgain;
        hash.Change(StateChangeKind.MigrationAbandoned, range.Store.Incarnation.Value, incarnation.Value, 0);
        return Progress(Clear(range, incarnation));
    }

    private HostedRange Clear(HostedRange range, RangeIncarnation incarnation) =>
        ranges.Clear(range, incarnation, First);

    private Refusal? Complete(HostedRange range, RangeMigration migration, CompleteMigration command)
    {
        if (migration.Revision < migration.BaseRevision) return new(RefusalCode.BaseRevisionIncomplete);
        if (command.Revision != migration.Revision.Value || migration.HasPendingRecords)
            return new(RefusalCode.MigrationAtOtherRevision, command.Revision);
        if (leases.GrantAndAttach(range, command) is { } refusal) return refusal;
        range.Store.Compact(HistoryFloor(migration, command));
        var properties = range.Properties.CompactTo(range.Store.CompactRevision);
        if (migration.BaseRevision > First) properties = properties.RequestCompaction(migration.BaseRevision);
        migration.Complete();
        // A continuous backup has saved keys without their leases, so it must start again with a full backup.
        ranges.Set(range, properties with { Held = range.Held.Lost() });
        hash.Change(StateChangeKind.MigrationCompleted, range.Store.Incarnation.Value, command.Revision, 0);
        return null;
    }

    /// <summary>
    /// Returns the compaction revision of a migrated range. The history up to the base revision is incomplete, because
    /// it lacks deletions and overwritten values. The newest revision of an etcd keyspace always stays uncompacted, and
    /// so does a base revision whose own writes are complete.
    /// </summary>
    private Revision HistoryFloor(RangeMigration migration, CompleteMigration command) =>
        migration.BaseRevision <= First ? Revision.Zero
            : command.HasBaseWrites && ClusterFeature.WatchesAtBaseRevision.IsEnabledAt(entry.ClusterVersion)
            ? new Revision(migration.BaseRevision.Value - 1)
            : new Revision(Math.Min(migration.BaseRevision.Value, migration.Revision.Value - 1));

    private static CommandResult Progress(HostedRange range) => new(CommandStatus.Ok, range.Revision)
    {
        Response = new MigrationProgress
        {
            State = range.Properties.Migration?.Describe(), Keys = (ulong)range.Store.Keys,
        }.ToByteArray(),
    };
}
