using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Standby;

/// <summary>
/// Applies the changes of a group's role, and the writes of a standby's follower. Each command may be duplicated or
/// delayed.
/// </summary>
internal sealed class StandbyCommands(RangeTable ranges, ReplacementLeases leases, RecordWriter records,
    EntryWriter entries, StateHasher hash, EntryContext entry)
{
    private static readonly CommandResult Done = new(CommandStatus.Ok, default);

    /// <summary>Adopts a role, unless the group has a newer one. Opening the group starts its leases' TTLs.</summary>
    public CommandResult Adopt(GroupRoleRecord? role)
    {
        var current = (entry.Role.Fence, entry.Role.Record?.Batch ?? 0);
        if (role is null || (role.Fence, role.Batch).CompareTo(current) <= 0) return Done;
        entry.Role.Record = role;
        hash.Change(StateChangeKind.RoleAdopted, (ulong)role.Kind, role.Fence, role.Batch);
        if (!entry.Role.IsClosed) leases.StartTtls();
        return Done with { HasChanged = true };
    }

    public CommandResult Apply(Replicate command)
    {
        if (entry.Role.Fence < command.Fence
            || ranges.Find(new RangeRoute(new RangeId(command.RangeId), command.Epoch)) is not { } range)
            return new CommandResult(CommandStatus.EpochNotMatch, default);
        if (entry.Role.Record is not { Kind: ClusterRoleKind.Standby or ClusterRoleKind.Promoting } role
            || role.Fence > command.Fence || role.Batch > command.Batch || range.IsMigrating)
            return entry.Refuse(new(RefusalCode.RoleChanged));
        Adopt(new GroupRoleRecord(role) { Batch = command.Batch });
        if (command.KeepsIds) return WriteWithSourceIds(range, command);
        if (command.Entries.Count > 0)
            return Done with { HasChanged = true, Response = entries.Replicate(range, command.Entries).ToByteArray() };
        var (revision, written) = (range.Revision.Next, 0U);
        foreach (var record in command.Records)
            if (Write(range, record, revision, written)) written++;
        if (written == 0) return Done;
        range.Advance(revision);
        range.Publish();
        return Done with { HasChanged = true };
    }

    /// <summary>
    /// Gives the keys of a range that has just arrived this group's replacement leases. A lease without a deadline that
    /// stayed in the former group would never learn that its last key is gone.
    /// </summary>
    public void AdoptLeases(HostedRange range, IReadOnlyList<(AttachedKey Key, LeaseState Lease)> keys)
    {
        foreach (var some in keys.Chunk(LeaseLimits.EndsPerEntryMax))
        {
            var (revision, sub) = (range.Revision.Next, 0U);
            foreach (var (key, former) in some)
            {
                Invariant.That(range.Store.TryReadNewest(key.Key.Span, out var stored), "an attached key exists");
                var lease = leases.FindOrGrant(range.Descriptor, former.SourceLease, former.TimeToLiveUs);
                records.Put(range, key.Key.Span, stored.Value.Span, revision, sub++, lease.Value, stored.Version);
            }
            range.RaiseTo(revision);
        }
        // The promotion may have opened this group while the range was on its way.
        if (!entry.Role.IsClosed) leases.StartTtls();
    }

    /// <summary>
    /// Writes the records of an etcd keyspace at the revisions that they have in the source. A record whose revision
    /// the range has passed gets the next one, so the keys are right in any order of arrival.
    /// </summary>
    private CommandResult WriteWithSourceIds(HostedRange range, Replicate command)
    {
        var first = command.Records.Where(put => put.CreateRevision != 0).Min(put => (ulong?)put.ModRevision);
        // A range that is new or is loaded again starts above the source's revisions.
        if (range.Store.Keys == 0 && first <= range.Revision.Value)
        {
            var incarnation = new RangeIncarnation(entry.Index.Value);
            if (!ranges.IsUnused(incarnation)) return new CommandResult(CommandStatus.EpochNotMatch, default);
            range = ranges.Clear(range, incarnation, Revision.Zero);
        }
        foreach (var lease in command.Leases) leases.Keep(range.Descriptor, lease.SourceLease, lease.TtlMs * 1000);
        foreach (var record in command.Records.Where(put => put is { Version: not 0, SourceLease: not 0 }))
            leases.Keep(range.Descriptor, record.SourceLease, record.TtlMs * 1000);
        foreach (var together in command.Records.GroupBy(record => record.ModRevision).OrderBy(each => each.Key))
        {
            var (revision, sub) = (new Revision(Math.Max(together.Key, range.Revision.Next.Value)), 0U);
            foreach (var each in together)
                if (Write(range, each, revision, sub)) sub++;
            if (sub > 0) range.RaiseTo(revision);
        }
        return Done with { HasChanged = true };
    }

    /// <returns>False if the range already has the record.</returns>
    private bool Write(HostedRange range, ReplicatedRecord record, Revision revision, uint sub)
    {
        var key = record.Key.Span;
        if (record.Version == 0) return records.Delete(range, key, revision, sub);
        var (lease, deadline) = (LeaseAttachments.None, 0UL);
        if (record.SourceLease != 0)
            lease = leases.FindOrGrant(range.Descriptor, record.SourceLease, record.TtlMs * 1000).Value;
        else if (record.TtlMs != 0) deadline = KeyTtl.DeadlineAfter(record.TtlMs, entry.KeyTime);
        if (range.Store.TryGetNewest(key, out var state)
            && (state.Version, state.Lease, state.Deadline) == (record.Version, lease, deadline)
            && (record.CreateRevision == 0 || record.CreateRevision == state.Create.Value)
            && range.Store.TryReadNewest(key, out var stored) && stored.Value.Span.SequenceEqual(record.Value.Span))
            return false;
        records.Put(range, key, record.Value.Span, revision, sub, lease, record.Version, deadline,
            new Revision(record.CreateRevision));
        return true;
    }
}
