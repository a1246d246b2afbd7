using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Keyspaces;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Reconciliation;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Standby;
using KvStore.StateMachine.Transactions;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine;

/// <summary>
/// The replicated state of one group. Each new state is a pure function of the previous state and an entry. One apply
/// worker owns the state machine, and publishes data for readers through <see cref="RangeStore"/>s and immutable
/// snapshots. The code reads no clock, and never depends on an iteration order that could differ between replicas.
/// </summary>
public sealed class GroupStateMachine
{
    private readonly GroupId _group;
    private readonly StateHasher _hash;
    private readonly SessionTable _sessions;
    private readonly RangeTable _ranges;
    private readonly LeaseTable _leases;
    private readonly EntryContext _entry = new();
    private readonly LockTable _locks;
    private readonly FenceTable _fences;
    private readonly LockCommands _lockCommands;
    private readonly Reconciler _reconciler;
    private readonly EntryWriter _entries;
    private readonly EntryPrefetcher _prefetcher;
    private readonly RangeCommandsApplier _rangeCommands;
    private readonly GroupCommandApplier _groupCommands;
    private readonly HandOffCommands _handOffs;
    private ulong _applied;
    private ulong _appliedTerm;
    private ulong _groupTime;
    private HashAtIndex? _compared;

    /// <param name="store">An empty store, or the store that was recovered together with
    /// <paramref name="state"/>.</param>
    /// <param name="state">The state from the checkpoint. A new group passes its initial state, which has applied index
    /// 0 and the Raft configuration.</param>
    public GroupStateMachine(GroupId group, GroupStore store, GroupState state)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentNullException.ThrowIfNull(state);
        Invariant.That(state.GroupId == group.Value, "the state is of this group");

        _group = group;
        _hash = new StateHasher(state.Hash.IsEmpty ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(state.Hash.Span));

        // Phase 1 restores the tables. A table is restored after the tables that it reads: leases find their keys in
        // the ranges, locks look for closing leases, and prepared transactions pin leases.
        _sessions = new SessionTable(_hash);
        _sessions.Restore(state.Sessions, state.SessionBytesMax);

        _leases = new LeaseTable(group, _hash, HasLockClaim);
        _ranges = new RangeTable(group, store, state, _entry);
        // If there are no leases, no record can have a lease, so the scan for attached keys is skipped.
        _leases.Restore(state, state.Leases.Count == 0 ? [] : _ranges.Attached());

        _locks = new LockTable(_hash, lease => _leases.IsUsableIn(new LeaseId(lease), KeyspaceId.System),
            lease => _leases.IsClosing(new LeaseId(lease)));
        _locks.Restore(state.Locks.Select(LockRecordCodec.FromRecord), state.LastFencingToken);
        _fences = new FenceTable(_hash);
        _fences.Restore(state);

        Parts = new PreparedTransactionTable(_leases, _hash, _entry);
        Parts.Restore(state);
        Commits = new CommitTable(_hash);
        Commits.Restore(state);

        Expiries = new ExpirySchedule(_ranges, Parts, Indexes);
        Indexes.Restore(state);

        // Phase 2 connects the tables. It follows their restoration, which must not be reported as a change.
        SubscribeToChanges();

        // Phase 3 builds the executors of range commands, which have nothing to restore.
        var attachments = new LeaseAttachments(_leases);
        var records = new RecordWriter(_hash, attachments, Expiries, _entry);
        var fenceGuard = new FenceGuard(_ranges, _locks, _fences, _entry);
        _entries = new EntryWriter(_ranges, Parts, records, _entry);
        ExpiredRecords = new ExpiredRecords(_ranges, _leases, Expiries, Parts, _entry);

        var shares = new ParticipantExecutor(_ranges, Parts, records, attachments, _entry);
        var groupTransactions = new GroupTransactionExecutor(_ranges, shares, _entries, _entry);
        var transactions = new TransactionExecutor(records, attachments, Parts, groupTransactions, _entries, _entry);
        _prefetcher = new EntryPrefetcher(_ranges);
        var commands = new CommandExecutor(records, attachments, fenceGuard, Parts, transactions, _entries, _entry);
        _rangeCommands = new RangeCommandsApplier(_ranges, _sessions, commands, _hash, _entry);
        Previews = new PartPreviews(Parts, shares, _rangeCommands, _entries, _entry);

        // Phase 4 builds the executors of group commands, and resumes a reconciliation or hand-off that is in progress.
        // Both need the restored tables, because they mark the leases and ranges that take part.
        var leaseCommands = new LeaseCommands(group, _ranges, _leases, records, Parts, _entry);
        _lockCommands = new LockCommands(_ranges, _sessions, _leases, _locks, _fences);
        _reconciler = new Reconciler(_leases, leaseCommands, _locks, _fences, _rangeCommands, _hash);
        _reconciler.Restore(state.Reconciliation);

        var expiry = new ExpiryCommands(_ranges, records, Expiries, Role);
        var standby = new StandbyCommands(_ranges, new ReplacementLeases(_leases), records, _entries, _hash, _entry);
        Role.Record = state.Role;

        var sessionTransfer = new SessionTransfer(_sessions);
        var cleanup = new RangeCleanup(Parts, _leases, sessionTransfer);
        _handOffs = CreateHandOffCommands(sessionTransfer, cleanup, standby);
        _handOffs.Restore(state.HandOffs);
        Keyspaces.Restore(state);

        var map = state.ClusterMap is null ? null : ClusterMapCodec.FromRecord(state.ClusterMap);
        var users = state.Users is null ? UserTable.Empty : new UserTable(state.Users);
        _groupCommands = new GroupCommandApplier(group, _ranges, _sessions, leaseCommands, _lockCommands, _hash, map,
            state.SessionBase, users, expiry, _entry)
        {
            Reconciler = _reconciler,
            Parts = Parts,
            HandOffs = _handOffs,
            Keyspaces = new KeyspaceCommands(group, Keyspaces, _ranges, _leases, Parts, Expiries, cleanup, _handOffs,
                Indexes, _hash, _entry),
            EtcdRevisions = new EtcdRevisions(_ranges, _hash, _entry),
            Migrations = new MigrationCommands(_ranges, new MigratedLeases(_leases), _hash, _entry),
            Standby = standby,
            LostKeys = new LostKeyDeletion(_ranges, records, Parts, _entry),
            ParticipantCommands = new ParticipantCommands(_ranges, Parts, shares, _rangeCommands, expiry,
                leaseCommands, _entries, _entry),
            DecisionCommands = new DecisionCommands(_ranges, Parts, Commits, shares, Previews, _entries, _sessions,
                fenceGuard, _rangeCommands, _entry),
        };

        // Phase 5 restores the position in the log.
        _applied = state.AppliedIndex;
        _appliedTerm = state.AppliedTerm;
        _groupTime = state.GroupTimeUs;
        KeyClock.Restore(state.KeyClock);
        Configuration = ConfigurationCodec.FromRecord(state.Configuration ?? new ConfigurationRecord());
    }

    public LogIndex Applied => new(Volatile.Read(ref _applied));
    public Term AppliedTerm => new(_appliedTerm);
    public ulong GroupTimeMicroseconds => _groupTime;
    /// <summary>The running state hash as of <see cref="Applied"/>.</summary>
    public ulong Hash => _hash.Value;
    public int Sessions => _sessions.Count;
    /// <summary>The size of the client sessions and their results. Other threads may read it as an estimate.</summary>
    internal long SessionBytes => _sessions.Bytes;
    /// <summary>The lease table. Only the apply worker uses it, except for <see cref="LeaseTable.Agenda"/>.</summary>
    internal LeaseTable Leases => _leases;
    internal ExpirySchedule Expiries { get; }
    internal KeyClock KeyClock => _entry.KeyClock;

    internal PartPreviews Previews { get; }
    /// <summary>Only the apply worker uses it, except for <see cref="PreparedTransactionTable.Open"/>.</summary>
    internal PreparedTransactionTable Parts { get; }
    /// <summary>
    /// The commit records of the transactions that this group coordinates. Safe to read from any thread.
    /// </summary>
    internal CommitTable Commits { get; }
    /// <summary>The lock table. Only the apply worker uses it, except for <see cref="LockTable.Removals"/>.</summary>
    internal LockTable Locks => _locks;
    /// <summary>The fence table. Only the apply worker uses it, except for <see cref="FenceTable.Known"/>.</summary>
    internal FenceTable Fences => _fences;
    internal KeyspaceTable Keyspaces => _entry.Keyspaces;

    internal IndexTable Indexes => _entry.Indexes;

    internal ExpiredRecords ExpiredRecords { get; }

    internal GroupRole Role => _entry.Role;
    /// <summary>
    /// The range split, move or merge that the group takes part in. Immutable; safe to read from any thread.
    /// </summary>
    internal HandOffStatus HandOffs => _handOffs.Status;
    /// <summary>What remains to be reconciled after a recovery. Immutable; safe to read from any thread.</summary>
    internal PendingReconciliation Reconciliation => _reconciler.Agenda;

    /// <summary>
    /// The state hash after the most recent CompareHash command, which replicas compare with each other. Null if no
    /// such command has been applied since this replica started.
    /// </summary>
    public HashAtIndex? Compared => _compared;

    /// <summary>
    /// Applies one committed entry of any kind. A leader with waiting callers passes <paramref name="results"/>, which
    /// receives one result per command, in order: first the results of all RangeCommands, then those of the group
    /// commands.
    /// </summary>
    /// <exception cref="InvariantViolationException">The entry is out of order, is malformed, or contains a command of
    /// a newer release. The replica cannot continue.</exception>
    public void Apply(Entry entry, List<CommandResult>? results)
    {
        ArgumentNullException.ThrowIfNull(entry);
        Invariant.That(entry.Index.Value == _applied + 1);
        Invariant.That(entry.Term.Value >= _appliedTerm);
        if (entry.Kind == EntryKind.Normal) ApplyPayload(entry, results);
        else _hash.Entry(entry.Index.Value, entry.Term.Value, _groupTime);
        _appliedTerm = entry.Term.Value;
        Volatile.Write(ref _applied, entry.Index.Value);
        Parts.NotifyWaiters();
    }

    /// <summary>
    /// The Raft configuration that is stored in checkpoints. It is loaded at startup, and the replica updates it from
    /// the Raft core when a configuration change is applied.
    /// </summary>
    public Configuration Configuration { get; set; }

    /// <summary>
    /// The applied cluster map, which only the meta group has, or null. Immutable; safe to read from any thread.
    /// </summary>
    public ClusterMap? Map => _groupCommands.Map;

    /// <summary>
    /// The applied users and roles, which only the meta group has. Immutable; safe to read from any thread.
    /// </summary>
    internal UserTable Users => _groupCommands.Users;

    /// <summary>
    /// The ranges that this group owns now, with their stores: an immutable snapshot, safe to read from any thread.
    /// </summary>
    public OwnedRanges Owned => _ranges.Owned;

    /// <summary>
    /// Returns the command that raises the group's counters to the minimum values that a restore has recorded in the
    /// cluster map, or null if they have already reached those values. Thread-safe.
    /// </summary>
    internal GroupCommand? CommandToReach(CounterStartValues floors) => _groupCommands.SessionBase >= floors.Number
        ? null
        : new() { StartAbove = new() { Number = floors.Number, LeaseNumber = floors.LeaseNumber, KeepsRanges = true } };

    /// <summary>Returns the whole state except for the records, as of <see cref="Applied"/>.</summary>
    public GroupState CaptureState()
    {
        var state = new GroupState
        {
            GroupId = _group.Value, AppliedIndex = _applied, AppliedTerm = _appliedTerm, GroupTimeUs = _groupTime,
            Configuration = ConfigurationCodec.ToRecord(Configuration),
            ClusterMap = Map is { } map ? ClusterMapCodec.ToRecord(map) : null,
            SessionBytesMax = _sessions.BytesMax, SessionBase = _groupCommands.SessionBase,
            Users = Users.Version == 0 ? null : Users.State,
        };
        Span<byte> hashBytes = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(hashBytes, _hash.Value);
        state.Hash = ByteString.CopyFrom(hashBytes);
        state.Ranges.AddRange(_ranges.Capture());
        state.Sessions.AddRange(_sessions.Capture());
        _leases.Capture(state);
        state.Locks.AddRange(_locks.All.Select(LockRecordCodec.ToRecord));
        state.LastFencingToken = _locks.LastToken;
        _fences.Capture(state);
        Parts.Capture(state);
        Commits.Capture(state);
        Keyspaces.Capture(state);
        state.Indexes.AddRange(Indexes.All);
        state.Role = Role.Record;
        state.KeyClock = KeyClock.Capture();
        state.Reconciliation = _reconciler.Capture();
        state.HandOffs = _handOffs.Capture();
        state.RetiredRanges.AddRange(_ranges.Retired.Select(id => id.Value));
        return state;
    }

    private void ApplyPayload(Entry entry, List<CommandResult>? results)
    {
        var payload = EntryPayloadView.Read(entry.Payload.Span);
        Invariant.That(!payload.Malformed, "the entry's payload can be read");
        _groupTime = Math.Max(_groupTime, payload.GroupTime);
        _hash.Entry(entry.Index.Value, entry.Term.Value, _groupTime);
        _entry.Begin(entry, _groupTime, payload.ClusterVersion, payload.ValueBytesMax);
        KeyClock.BeginEntry(entry.Term, _groupTime, payload.WallClock, payload.ResumedAt, _hash);
        _rangeCommands.BeginEntry();
        _sessions.Expire(_groupTime);
        _leases.BeginEntry(_groupTime, entry.Term, payload.ClusterVersion);
        _locks.ForgetEvents();
        Parts.BeginEntry();
        _ranges.Date(payload.UnixSecond);
        _groupCommands.EtcdRevisions.RaiseAboveCompaction();
        if (payload.RangeCommandsCount > 0)
        {
            _prefetcher.Fetch(payload);
            foreach (var commands in payload.RangeCommands) _rangeCommands.Apply(commands, _groupTime, results);
            _rangeCommands.Publish();
            _entries.Publish();
        }
        if (payload.GroupCommandsCount > 0) ApplyGroupCommands(payload, entry.Index, results);
        _sessions.Evict();
        if (ClusterFeature.SmallStoredResults.IsEnabledAt(_entry.ClusterVersion)) _sessions.ShrinkLargeResults();
        _leases.EndEntry();
        Expiries.Publish();
        _locks.Publish();
        Parts.Publish();
        if (_groupCommands.TakeHashComparison()) _compared = new HashAtIndex(entry.Index, _hash.Value);
    }

    /// <summary>Handlers run during apply, in the order of their subscription.</summary>
    private void SubscribeToChanges()
    {
        // A claim on a lock lasts only as long as its lease.
        _leases.Closing += lease => _locks.LeaseIsClosing(lease.Value);
        _leases.Ended += lease => _locks.LeaseEnded(lease.Value, Applied.Next);

        // Expiry and the collection of leases skip a key while a prepared transaction locks it.
        Parts.Unlocked += Expiries.ResumeUnlockedKeys;
        Parts.Unlocked += _ => _leases.ResumeCollection();

        // They also leave indexed keys to the leader, so they examine those keys again when the indexes change.
        Indexes.Changed += Expiries.ResumeIndexedKeys;
        Indexes.Changed += _leases.Collecting.ResumeIndexedKeys;
        Indexes.Changed += _leases.ResumeCollection;
    }

    private HandOffCommands CreateHandOffCommands(SessionTransfer sessions, RangeCleanup cleanup,
        StandbyCommands standby)
    {
        var merge = new RangeMerge(_ranges, sessions, _entry);
        var source = new HandOffSource(_group, _ranges, _leases, Parts, sessions, cleanup, merge, _entry);
        var target = new HandOffTarget(_group, _ranges, _leases, sessions, standby, _hash, _entry);
        return new HandOffCommands(_group, _ranges, _leases, Expiries, _hash, source, target, _entry);
    }

    private bool HasLockClaim(LeaseId lease) => _locks.HasClaim(lease.Value);

    private void ApplyGroupCommands(scoped in EntryPayloadView payload, LogIndex index, List<CommandResult>? results)
    {
        _groupCommands.BeginEntry(index, _groupTime);
        _lockCommands.BeginEntry(index, _groupTime);
        foreach (var bytes in payload.GroupCommands)
        {
            var result = _groupCommands.Apply(GroupCommand.Parser.ParseFrom(bytes));
            _hash.Result(0, result);
            results?.Add(result);
        }
        _groupCommands.EtcdRevisions.RaiseAboveCompaction();
    }
}
