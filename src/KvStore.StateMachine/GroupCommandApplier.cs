using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Keyspaces;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Reconciliation;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Standby;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine;

/// <summary>Applies the commands that concern the whole group instead of one range.</summary>
internal sealed class GroupCommandApplier(GroupId group, RangeTable ranges, SessionTable sessions, LeaseCommands leases,
    LockCommands locks, StateHasher hash, ClusterMap? map, ulong sessionBase, UserTable users, ExpiryCommands expiry,
    EntryContext entry)
{
    private static readonly CommandResult Unchanged = new(CommandStatus.Ok, default);
    private static readonly CommandResult Changed = new(CommandStatus.Ok, default) { HasChanged = true };
    private static readonly CommandResult Refused = new(CommandStatus.InvalidArgument, default);

    private ClusterMap? _map = map;
    private UserTable _users = users;
    private LogIndex _index;
    private ulong _sessionBase = sessionBase;
    /// <summary>
    /// The offset that is added to a log index to form a client session's index. It never decreases, so no session id
    /// is reused, not even an id of the cluster that this cluster was restored from.
    /// </summary>
    public ulong SessionBase => Volatile.Read(ref _sessionBase);

    private ulong _groupTime;
    // A session's id is derived from the entry's index, so an entry can open at most one session.
    private bool _sessionOpened;
    private bool _hashComparison;

    /// <summary>The cluster map, or null if the group has none. Safe to read from any thread.</summary>
    public ClusterMap? Map => Volatile.Read(ref _map);

    /// <summary>The users and roles. Safe to read from any thread.</summary>
    public UserTable Users => Volatile.Read(ref _users);

    public required Reconciler Reconciler { get; init; }
    public required HandOffCommands HandOffs { get; init; }
    public required EtcdRevisions EtcdRevisions { get; init; }
    public required KeyspaceCommands Keyspaces { get; init; }
    public required MigrationCommands Migrations { get; init; }
    public required StandbyCommands Standby { get; init; }
    public required LostKeyDeletion LostKeys { get; init; }
    public required PreparedTransactionTable Parts { get; init; }
    public required ParticipantCommands ParticipantCommands { get; init; }
    public required DecisionCommands DecisionCommands { get; init; }

    public void BeginEntry(LogIndex index, ulong time)
    {
        _index = index;
        _groupTime = time;
        _sessionOpened = false;
        ParticipantCommands.BeginEntry();
    }

    /// <summary>
    /// Returns whether the current entry requested a comparison of the replicas' hashes, and clears the request.
    /// </summary>
    public bool TakeHashComparison()
    {
        var taken = _hashComparison;
        _hashComparison = false;
        return taken;
    }

    public CommandResult Apply(GroupCommand command)
    {
        if (RefusedWrites.Check(entry, command, _map) is { } closed) return closed;
        switch (command.CommandCase)
        {
            case GroupCommand.CommandOneofCase.OpenSession:
                return OpenSession(command.OpenSession);
            case GroupCommand.CommandOneofCase.InitializeCluster:
                return InitializeCluster(command.InitializeCluster);
            case GroupCommand.CommandOneofCase.ChangeClusterMap:
                return ChangeClusterMap(command.ChangeClusterMap);
            case GroupCommand.CommandOneofCase.ChangeUsers:
                return ChangeUsers(command.ChangeUsers);
            case GroupCommand.CommandOneofCase.CreateRange:
                return CreateRange(command.CreateRange);
            case GroupCommand.CommandOneofCase.CompactRange:
                return CompactRange(command.CompactRange);
            case GroupCommand.CommandOneofCase.StartAbove:
                return StartAbove(command.StartAbove);
            case GroupCommand.CommandOneofCase.HoldHistory:
                return RetentionHoldCommands.Hold(ranges, command.HoldHistory, Parts, hash);
            case GroupCommand.CommandOneofCase.ReleaseHistory:
                return RetentionHoldCommands.Release(ranges, command.ReleaseHistory);
            case GroupCommand.CommandOneofCase.HoldSnapshot:
                return SnapshotHoldCommand.Apply(ranges, command.HoldSnapshot, _groupTime, hash);
            case GroupCommand.CommandOneofCase.ExpireKeys:
                return expiry.Expire(command.ExpireKeys, entry.KeyTime);
            case GroupCommand.CommandOneofCase.Reconcile:
                if (command.Reconcile.Begin is not null) Volatile.Write(ref _users, UserIdReuseGuard.After(_users));
                return Reconciler.Apply(command.Reconcile, _index);
            case GroupCommand.CommandOneofCase.HandOffStep:
                return HandOffs.Apply(command.HandOffStep, SessionBase + _index.Value, new Revision(SessionBase));
            case GroupCommand.CommandOneofCase.SetKeyspaceQuota:
                return Keyspaces.SetQuota(command.SetKeyspaceQuota);
            case GroupCommand.CommandOneofCase.SetIndexes:
                return Keyspaces.SetIndexes(command.SetIndexes);
            case GroupCommand.CommandOneofCase.DropRanges:
                return Keyspaces.Drop(command.DropRanges);
            case GroupCommand.CommandOneofCase.Migrate:
                return Migrations.Apply(command.Migrate, _index);
            case GroupCommand.CommandOneofCase.AdoptRole:
                return Standby.Adopt(command.AdoptRole);
            case GroupCommand.CommandOneofCase.Replicate:
                return Standby.Apply(command.Replicate);
            case GroupCommand.CommandOneofCase.DeleteLostKeys:
                return LostKeys.Apply(command.DeleteLostKeys);
            case GroupCommand.CommandOneofCase.CompareHash:
                _hashComparison = true;
                return Unchanged;
            default:
                if ((ParticipantCommands.Apply(command) ?? DecisionCommands.Apply(command)) is { } step) return step;
                if ((leases.Apply(command) ?? locks.Apply(command)) is { } result) return result;
                throw new InvariantViolationException(
                    "a log entry contains a group command that this release does not support: the node is older than "
                    + "the cluster version and must be upgraded");
        }
    }

    private CommandResult OpenSession(OpenSession command)
    {
        if (_sessionOpened || command.TimeToLiveUs == 0) return Refused;
        _sessionOpened = true;
        var id = SessionId.Of(group, SessionBase + _index.Value, command.User);
        sessions.Open(id, command.TimeToLiveUs, command.TableBytesMax, _groupTime);
        return Changed with { Id = id.Index };
    }

    /// <summary>
    /// Stores the first cluster map. A later command, from another initial member that has become leader in the
    /// meantime, changes nothing.
    /// </summary>
    private CommandResult InitializeCluster(InitializeCluster command)
    {
        if (group != GroupId.Meta) return Refused;
        if (_map is not null) return Unchanged;
        if (ClusterMapCodec.TryBuild(command) is not { } built) return Refused;
        Volatile.Write(ref _map, built);
        hash.Change(StateChangeKind.MapInitialized, built.Revision, (ulong)built.Ranges.Count,
            (ulong)built.Groups.Count);
        hash.Mix(built.ClusterId.Span);
        return Changed;
    }

    private CommandResult ChangeClusterMap(ChangeClusterMap command)
    {
        if (group != GroupId.Meta || _map is null) return Refused;
        var change = ClusterMapChanges.Apply(_map, command);
        if (change.Refusal is { } reason) return entry.Refuse(reason);
        var response = change.Node is { } node ? ClusterMapCodec.ToRecord(node).ToByteArray() : null;
        if (change.Map is not { } changed) return Unchanged with { Id = change.Number, Response = response };
        // The grants go first, so that no reader sees them beside a map in which their name is free.
        if (command.ConfirmDrop is { } done && _map.Find(new KeyspaceId(done.KeyspaceId)) is { } dropped
            && dropped.Drop is { RemovesGrants: true } && changed.Find(dropped.Id) is null)
            RemoveGrants(dropped.Name);
        Volatile.Write(ref _map, changed);
        hash.Change(StateChangeKind.MapChanged, changed.Revision, (ulong)command.ChangeCase, change.Number);
        // Delete the etcd users of keyspaces that are no longer in the map. The users of a keyspace that is still being
        // dropped are kept, because they control access to its remaining keys.
        if (_users.State.EtcdAuth.Any(auth => !HasKeyspace(auth)))
            SetEtcdAuth(_users.State.EtcdAuth.Where(HasKeyspace));
        return Changed with { Id = change.Number, Response = response };
    }

    private CommandResult ChangeUsers(ChangeUsers command)
    {
        if (group != GroupId.Meta) return Refused;
        var mismatch = new CommandResult(CommandStatus.Mismatch, default);
        if (command.SignedOutUser != 0 && ClusterFeature.SignOuts.IsEnabledAt(entry.ClusterVersion))
            return _users.WithSignOut(command.SignedOutUser) is { } signedOut ? SetUsers(signedOut) : mismatch;
        if (command.Identity is null && command.Revision != _users.State.Revision) return mismatch;
        if (command.Revocations is { } list)
        {
            if (list.Revision != _users.Revocations.Revision + 1) return mismatch;
            Volatile.Write(ref _users, _users.WithRevocations(list));
            hash.Change(StateChangeKind.UsersChanged, _users.Version, (ulong)list.Keys.Count, 0);
            return Changed;
        }
        if (command.EtcdAuth is { } auth)
        {
            if (command.EtcdRevision != _users.State.EtcdRevision || !HasKeyspace(auth)) return mismatch;
            SetEtcdAuth(_users.State.EtcdAuth.Where(other => other.KeyspaceId != auth.KeyspaceId).Append(auth));
            return Changed;
        }
        if ((command.Identity is { } seen ? _users.WithIdentity(seen) : _users.After(command)) is not { } next)
            return mismatch;
        return SetUsers(next);
    }

    private CommandResult SetUsers(UserTable next)
    {
        Volatile.Write(ref _users, next);
        var state = _users.State;
        hash.Change(StateChangeKind.UsersChanged, state.Revision, (ulong)state.Users.Count, (ulong)state.Roles.Count);
        return Changed;
    }

    private void RemoveGrants(string keyspace)
    {
        if (_users.IsEmpty) return;

        Volatile.Write(ref _users, _users.WithoutGrantsOn(keyspace));
        var state = _users.State;
        hash.Change(StateChangeKind.UsersChanged, state.Revision, (ulong)state.Users.Count, (ulong)state.Roles.Count);
    }

    private bool HasKeyspace(EtcdAuthRecord auth) => _map?.Find(new KeyspaceId(auth.KeyspaceId))?.Name == auth.Keyspace;

    private void SetEtcdAuth(IEnumerable<EtcdAuthRecord> records)
    {
        Volatile.Write(ref _users, _users.WithEtcdAuth(records));
        var all = _users.State.EtcdAuth;
        hash.Change(StateChangeKind.UsersChanged, _users.Version, (ulong)all.Sum(auth => auth.Users.Count),
            (ulong)all.Sum(auth => auth.Roles.Count));
    }

    private CommandResult CreateRange(CreateRange command)
    {
        if (command.Range is null) return Refused;
        Standby.Adopt(command.Role);
        var range = RangeDescriptorCodec.FromRecord(command.Range);
        if (ranges.Contains(range.Id)) return Unchanged;
        if (entry.Keyspaces.MayBeDropped(range.Keyspace)) return Refused;
        // A leader with an outdated map must not recreate a range that has left the group.
        var incarnation = new RangeIncarnation(_index.Value);
        if (!ranges.IsUnused(incarnation) || ranges.IsRetired(range.Id) || !ranges.MayCreate(range)) return Refused;
        ranges.Create(range, incarnation, EtcdRevisions.FirstOf(range));
        if (command.Origin is { } origin)
            Keyspaces.Begin(ranges.Find(new RangeRoute(range.Id, range.Epoch))!, origin, SessionBase + _index.Value);
        hash.Change(StateChangeKind.RangeCreated, range.Id.Value, range.Epoch, _index.Value);
        return Changed;
    }

    private CommandResult CompactRange(CompactRange command)
    {
        var route = new RangeRoute(new RangeId(command.RangeId), command.Epoch);
        if (ranges.Find(route) is not { } range) return new CommandResult(CommandStatus.EpochNotMatch, default);
        range.Store.FreeHiddenKeys(RangeTable.HiddenKeysFreedMax);
        var revision = new Revision(command.Revision);
        if (command.Requested) return RequestedCompaction.Apply(ranges, range, revision, hash, entry);
        if (revision > range.Revision) return new CommandResult(CommandStatus.InvalidArgument, range.Revision);
        if (!command.BeyondHolds && range.Held.Floor is { } floor && floor < revision) revision = floor;
        if (!command.BeyondHolds && range.SnapshotHolds.FloorAt(_groupTime) is { } read && read < revision)
            revision = read;
        // Skip compaction while the range is being split, moved or merged, because the copy to the target needs every
        // record that it has not received yet.
        if (revision <= range.Store.CompactRevision || range.Leaving is not null)
            return new CommandResult(CommandStatus.Ok, range.Revision);
        range.Store.Compact(revision);
        ranges.Set(range, range.Properties.CompactTo(revision));
        hash.Change(StateChangeKind.RangeCompacted, range.Store.Incarnation.Value, revision.Value, 0);
        return new CommandResult(CommandStatus.Ok, range.Revision) { HasChanged = true };
    }

    private CommandResult StartAbove(StartAbove command)
    {
        if (!LeaseId.HasRoomFor(command.LeaseNumber) || command.Number > long.MaxValue) return Refused;
        if (!command.KeepsRanges)
        {
            ranges.StartAbove(range => EtcdFloors.FloorOf(range, command));
            HandOffs.Interrupt();
            // After a restore, record the counters' new minimum values in the cluster map. Skip this after a recovery
            // from quorum loss (which sets a non-zero LeaseGap), because a recovery affects only its own group.
            if (command.LeaseGap == 0 && _map.Supports(ClusterFeature.MovingRanges))
                Volatile.Write(ref _map, ClusterMapCodec.WithFloors(_map, command));
        }
        leases.StartAbove(command.LeaseNumber, command.LeaseGap);
        locks.StartAbove(command.Number);
        Volatile.Write(ref _sessionBase, Math.Max(SessionBase, command.Number));
        hash.Change(StateChangeKind.StartedAbove, command.Number, command.LeaseNumber, command.LeaseGap);
        return Changed;
    }
}
