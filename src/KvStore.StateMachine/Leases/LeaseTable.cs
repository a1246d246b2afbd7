using System.Collections.Concurrent;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Leases;

/// <summary>
/// The leases of a group, with the keys of the group that are attached to them. Time is group time, which the entries
/// carry, so that every replica ends a lease at the same entry and a change of leaders never shortens a deadline. A
/// lease counts as ended from its deadline on, though the entry that deletes its keys comes a little later.
/// </summary>
/// <param name="hasClaim">Whether a lease holds a lock or waits for one. Such a lease outlives its keys.</param>
internal sealed class LeaseTable(GroupId group, EffectHash hash, Func<LeaseId, bool> hasClaim)
{
    private readonly Dictionary<LeaseId, Lease> _leases = [];
    /// <summary>
    /// Each lease that has a deadline once, at its own deadline or an earlier one; by id among equals, because the
    /// order is an effect.
    /// </summary>
    private readonly PriorityQueue<Lease, (ulong, LeaseId)> _deadlines = new();
    /// <summary>Ended ones with keys of this group left.</summary>
    private readonly SortedSet<LeaseId> _collecting = [];
    /// <summary>Own ended ones that other groups have to release.</summary>
    private readonly SortedSet<LeaseId> _releasing = [];
    /// <summary>
    /// The live ones whose id does not name this group: confirmed ones of other groups and own ones with a chosen id.
    /// Looked up by any thread, never iterated.
    /// </summary>
    private readonly ConcurrentDictionary<LeaseId, bool> _known = new();
    /// <summary>
    /// Leases with <see cref="Lease.EndsWithKeys"/> that lost their last key in the current entry. They end only when
    /// the entry does, because a transaction that has already been checked may still attach another key.
    /// </summary>
    private readonly List<Lease> _emptied = [];
    private LeaseAgenda _agenda = LeaseAgenda.Empty;
    private bool _agendaIsOld;
    /// <summary>
    /// Whether all keys that remain to be collected are locked, so that the leader need not ask again before a release.
    /// It only saves work that would have no effect, and is not replicated.
    /// </summary>
    private bool _collectionAwaitsRelease;

    /// <summary>The number of the newest own lease. Only grows, so that no id comes twice.</summary>
    private ulong _lastNumber;
    /// <summary>The newest ticket. Only grows, so that a late confirmation never meets another announcement.</summary>
    private ulong _lastTicket;
    /// <summary>The newest term that has extended the leases of keyspaces, or 0 below cluster version 4.</summary>
    private ulong _extendedTerm;
    private int _keyspaceLeases;

    public int Count => _leases.Count;
    internal int QueuedDeadlines => _deadlines.Count;
    public long Bytes { get; private set; }
    /// <summary>The room that prepared parts keep for the keys that they may attach.</summary>
    public long ReservedBytes { get; set; }
    /// <summary>Replicated: the newest grant's limit.</summary>
    public ulong BytesMax { get; private set; } = LeaseLimits.TableBytesMaxDefault;
    /// <summary>Group time of the entry that is being applied, microseconds.</summary>
    public ulong Now { get; private set; }

    /// <summary>
    /// Called inside apply when a lease ends here, once, before anything of it is deleted: what else depends on leases
    /// (locks) gives way.
    /// </summary>
    public event Action<LeaseId>? Ended;

    /// <summary>Any thread.</summary>
    public LeaseAgenda Agenda => Volatile.Read(ref _agenda);

    /// <summary>
    /// Any thread: whether apply can decide by itself on keys that are to be attached to it, because this group owns it
    /// or has confirmed it.
    /// </summary>
    public bool Knows(LeaseId id) => id.Owner == group || _known.ContainsKey(id);

    /// <summary>
    /// As in etcd, the first entry of a new leader extends the leases of etcd keyspaces, because their holders could
    /// not renew them without a leader. A lease that an earlier entry has seen expire stays expired.
    /// </summary>
    public void BeginEntry(ulong groupTime, Term term = default, uint clusterVersion = 0)
    {
        // A new leader may name an older cluster version until its map has caught up.
        if (term.Value > _extendedTerm && (_extendedTerm > 0 || clusterVersion >= ClusterVersions.ExtendedEtcdLeases))
        {
            if (_keyspaceLeases > 0)
            {
                foreach (var lease in _leases.Values) lease.Deadline = ExtendedDeadline(lease, groupTime);
                hash.Change(EffectKind.LeasesExtended, (ulong)_keyspaceLeases, 0, 0);
            }
            (_extendedTerm, _agendaIsOld) = (term.Value, true);
        }
        Now = groupTime;
    }

    /// <summary>The deadline that a lease would have in an entry of this term and time.</summary>
    public ulong DeadlineAt(Lease lease, Term term, ulong groupTime) =>
        _extendedTerm > 0 && term.Value > _extendedTerm ? ExtendedDeadline(lease, groupTime) : lease.Deadline;

    private ulong ExtendedDeadline(Lease lease, ulong groupTime) =>
        lease.Keyspace == KeyspaceId.None || !IsLive(lease) ? lease.Deadline
            : Math.Max(lease.Deadline, groupTime + Math.Min(lease.TimeToLive, LeaseLimits.ExtensionMicrosecondsMax));

    public void EndEntry()
    {
        foreach (var lease in _emptied)
            if (lease.Keys.Count == 0 && lease.Users.Count == 0 && !hasClaim(lease.Id)) End(lease);
        _emptied.Clear();
        if (_agendaIsOld) Volatile.Write(ref _agenda, BuildAgenda());
    }

    /// <summary>Null when it is not known here.</summary>
    public Lease? Find(LeaseId id) => _leases.GetValueOrDefault(id);

    /// <summary>Whether keys and locks of this group may be put under it now.</summary>
    public bool IsLive(LeaseId id) => _leases.TryGetValue(id, out var lease) && IsLive(lease);

    /// <summary>Whether the lease is live, and is an ordinary lease or belongs to this keyspace.</summary>
    public bool IsUsableIn(LeaseId id, KeyspaceId keyspace) => _leases.TryGetValue(id, out var lease) && IsLive(lease)
        && (lease.Keyspace == KeyspaceId.None || lease.Keyspace == keyspace);

    /// <summary>Whether that many more bytes are within the limit.</summary>
    public bool HasRoom(long bytes) => (ulong)(Bytes + ReservedBytes + bytes) <= BytesMax;

    /// <summary>In order of their ids.</summary>
    public IEnumerable<Lease> All => _leases.Values.OrderBy(lease => lease.Id);

    // ---- own leases ----

    /// <param name="bytesMax">0: as before.</param>
    public void Limit(ulong bytesMax)
    {
        if (bytesMax != 0) BytesMax = bytesMax;
    }

    /// <summary>The next number that this group gives is greater.</summary>
    public void StartAbove(ulong number, ulong gap) =>
        _lastNumber = Math.Max(LeaseId.HasRoomFor(_lastNumber + 2 * gap) ? _lastNumber + gap : _lastNumber, number);

    /// <summary>Whether this group can number another lease.</summary>
    public bool HasNumbersLeft => LeaseId.HasRoomFor(_lastNumber + 1);

    /// <summary>Skips the next numbers while leases of a keyspace have chosen their ids.</summary>
    public void SkipChosenNumbers()
    {
        while (HasNumbersLeft && _leases.ContainsKey(LeaseId.Given(group, _lastNumber + 1))) _lastNumber++;
    }

    /// <param name="chosen">None: the next number of this group.</param>
    public Lease Grant(LeaseId chosen, ulong timeToLive, uint granter = 0, bool endsWithKeys = false,
        KeyspaceId keyspace = default)
    {
        var id = chosen.IsNone ? LeaseId.Given(group, ++_lastNumber) : chosen;
        var lease = new Lease(id, timeToLive, isOwn: true)
        {
            Deadline = DeadlineOf(timeToLive), Granter = granter, EndsWithKeys = endsWithKeys, Keyspace = keyspace,
        };
        Insert(lease);
        hash.Change(EffectKind.LeaseGranted, id.Value, timeToLive, lease.Deadline);
        if (granter != 0) hash.Change(EffectKind.LeaseGranter, id.Value, granter, 0);
        if (endsWithKeys) hash.Change(EffectKind.LeaseEndsWithKeys, id.Value, 0, 0);
        if (keyspace != KeyspaceId.None) hash.Change(EffectKind.LeaseKeyspace, id.Value, keyspace.Value, 0);
        return lease;
    }

    /// <summary>False when it has ended or is no lease of this group: it stays as it is.</summary>
    public bool TryRenew(LeaseId id)
    {
        if (Find(id) is not { IsOwn: true } lease || !IsLive(lease)) return false;
        if (!lease.IsRenewable) return false;
        // Group time never goes back, so that a renewal never shortens.
        lease.Deadline = DeadlineOf(lease.TimeToLive);
        _agendaIsOld = true;
        hash.Change(EffectKind.LeaseRenewed, id.Value, lease.Deadline, 0);
        return true;
    }

    public bool AddUser(Lease lease, GroupId user)
    {
        Invariant.That(lease.IsOwn && IsLive(lease), "only a live lease gets users");
        if (!lease.AddUser(user)) return false;
        Bytes += LeaseLimits.UserBytes;
        hash.Change(EffectKind.LeaseUserAdded, lease.Id.Value, user.Value, 0);
        return true;
    }

    /// <summary>The user holds no keys of an ended lease any more and never will.</summary>
    public bool RemoveUser(LeaseId id, GroupId user)
    {
        if (Find(id) is not { IsOwn: true, Phase: LeasePhase.Ending } lease || !lease.RemoveUser(user)) return false;
        Bytes -= LeaseLimits.UserBytes;
        hash.Change(EffectKind.LeaseUserRemoved, id.Value, user.Value, 0);
        _agendaIsOld = true;
        if (lease.Users.Count == 0) _releasing.Remove(id);
        RemoveIfDone(lease);
        return true;
    }

    // ---- leases of other groups ----

    /// <summary>Skips the tickets that lost entries may have issued.</summary>
    public void SkipTickets(ulong count) => _lastTicket += count;

    /// <summary>
    /// Announces another group's lease, or finds it announced or confirmed. Null: the table is full, or this group has
    /// a lease of that id.
    /// </summary>
    public Lease? Announce(LeaseId id)
    {
        if (Find(id) is { } known) return known.IsOwn ? null : known;
        if (!HasRoom(LeaseLimits.LeaseBytes)) return null;
        var lease = new Lease(id, 0, isOwn: false)
        {
            Phase = LeasePhase.Pending, Ticket = ++_lastTicket, Deadline = DeadlineOf(LeaseLimits.PendingMicroseconds),
        };
        Insert(lease);
        hash.Change(EffectKind.LeaseAnnounced, id.Value, lease.Ticket, lease.Deadline);
        return lease;
    }

    /// <summary>The owner has registered this group since the announcement with that ticket.</summary>
    public bool TryConfirm(LeaseId id, ulong ticket)
    {
        if (Find(id) is not { IsOwn: false } lease || lease.Ticket != ticket || lease.Phase == LeasePhase.Ending)
            return false;
        if (lease.Phase == LeasePhase.Live) return true;
        lease.Phase = LeasePhase.Live;
        lease.Deadline = ulong.MaxValue;
        _known[id] = true;
        _agendaIsOld = true;
        hash.Change(EffectKind.LeaseConfirmed, id.Value, ticket, 0);
        return true;
    }

    // ---- the end ----

    /// <summary>
    /// From here on nothing can be attached to it; what is attached is deleted by and by (<see cref="KeysToDelete"/>).
    /// </summary>
    public void End(Lease lease)
    {
        if (lease.Phase == LeasePhase.Ending) return;
        var announced = lease.Phase == LeasePhase.Pending;
        lease.Phase = LeasePhase.Ending;
        _known.TryRemove(lease.Id, out _);
        _agendaIsOld = true;
        hash.Change(EffectKind.LeaseEnded, lease.Id.Value, (ulong)lease.Keys.Count, (ulong)lease.Users.Count);
        if (!announced) Ended?.Invoke(lease.Id);
        if (lease.Keys.Count > 0) Collect(lease);
        if (lease.Users.Count > 0) _releasing.Add(lease.Id);
        RemoveIfDone(lease);
    }

    /// <summary>
    /// Ends the leases whose deadline has passed, the earliest first, at most
    /// <see cref="LeaseLimits.EndsPerEntryMax"/>. How many it ended.
    /// </summary>
    public int EndDue()
    {
        var ended = 0;
        while (ended < LeaseLimits.EndsPerEntryMax && PeekDeadline() is { } lease && lease.Deadline <= Now)
        {
            _deadlines.Dequeue();
            End(lease);
            ended++;
        }
        return ended;
    }

    /// <summary>
    /// The next keys to delete of leases that ended, at most so many, in order of lease and key. They stay attached
    /// until they are deleted. Locked keys are skipped.
    /// </summary>
    public List<AttachedKey> KeysToDelete(int most, Func<AttachedKey, bool> isLocked)
    {
        var keys = new List<AttachedKey>();
        foreach (var id in _collecting)
        {
            keys.AddRange(_leases[id].Keys.Where(key => !isLocked(key)).Take(most - keys.Count));
            if (keys.Count == most) break;
        }
        _collectionAwaitsRelease = keys.Count < most;
        _agendaIsOld |= _collecting.Count > 0;
        return keys;
    }

    /// <summary>False if <see cref="KeysToDelete"/> would certainly find none.</summary>
    public bool IsCollecting => _collecting.Count > 0 && !_collectionAwaitsRelease;

    /// <summary>Key locks have been released, so skipped keys may be collected now.</summary>
    public void ResumeCollection()
    {
        _agendaIsOld |= _collectionAwaitsRelease && _collecting.Count > 0;
        _collectionAwaitsRelease = false;
    }

    /// <summary>Keeps the record of a lease for a prepared part.</summary>
    public void Pin(LeaseId id) => _leases[id].Pins++;

    public void Unpin(LeaseId id)
    {
        var lease = _leases[id];
        lease.Pins--;
        RemoveIfDone(lease);
    }

    // ---- attachments ----

    public void Attach(LeaseId id, AttachedKey key)
    {
        var lease = _leases[id];
        Invariant.That(IsLive(lease) || lease.Pins > 0, "a lease gets keys while it is live or a part has admitted it");
        lease.Attach(key);
        if (lease.Phase == LeasePhase.Ending) Collect(lease);
        Bytes += Lease.BytesOf(key);
        hash.Change(EffectKind.LeaseAttached, id.Value, (ulong)key.Keyspace.Value, (ulong)key.Key.Length);
    }

    /// <summary>The key was deleted or written under another lease or none.</summary>
    public void Detach(LeaseId id, in AttachedKey key)
    {
        var lease = _leases[id];
        lease.Detach(key);
        Bytes -= Lease.BytesOf(key);
        if (lease is { EndsWithKeys: true, Phase: LeasePhase.Live, Keys.Count: 0 }) _emptied.Add(lease);
        if (lease.Phase != LeasePhase.Ending || lease.Keys.Count > 0) return;
        _collecting.Remove(id);
        _agendaIsOld = true;
        RemoveIfDone(lease);
    }

    /// <summary>The attached keys of a range, in order of lease and key.</summary>
    public List<(Lease Lease, AttachedKey Key)> AttachedIn(RangeDescriptor range, Func<Lease, bool> isWanted) =>
    [
        .. _leases.Values.Where(isWanted).SelectMany(lease => lease.Keys, (lease, key) => (Lease: lease, Key: key))
            .Where(each => each.Key.Keyspace == range.Keyspace && range.Contains(each.Key.Key.Span))
            .OrderBy(each => each.Lease.Id),
    ];

    // ---- state ----

    public void Capture(GroupState state)
    {
        (state.LeaseNumber, state.LeaseTicket, state.LeaseBytesMax) = (_lastNumber, _lastTicket, BytesMax);
        state.LeaseTerm = _extendedTerm;
        state.Leases.AddRange(All.Select(lease => new LeaseState
        {
            Lease = lease.Id.Value, TimeToLiveUs = lease.TimeToLive, DeadlineUs = lease.Deadline,
            Phase = (uint)lease.Phase, Foreign = !lease.IsOwn, Ticket = lease.Ticket, Granter = lease.Granter,
            Users = { lease.Users.Select(user => user.Value) }, NotRenewable = !lease.IsRenewable,
            EndsWithKeys = lease.EndsWithKeys, KeyspaceId = lease.Keyspace.Value,
        }));
    }

    /// <param name="state">Without the attached keys, which the records themselves name.</param>
    /// <param name="attached">Every key of the group that has a lease.</param>
    public void Restore(GroupState state, IEnumerable<(LeaseId Lease, AttachedKey Key)> attached)
    {
        Invariant.That(_leases.Count == 0);
        (_lastNumber, _lastTicket, _extendedTerm) = (state.LeaseNumber, state.LeaseTicket, state.LeaseTerm);
        if (state.LeaseBytesMax != 0) BytesMax = state.LeaseBytesMax;
        foreach (var record in state.Leases)
        {
            var lease = new Lease(new LeaseId(record.Lease), record.TimeToLiveUs, !record.Foreign)
            {
                Phase = (LeasePhase)record.Phase, Deadline = record.DeadlineUs, Ticket = record.Ticket,
                Granter = record.Granter, EndsWithKeys = record.EndsWithKeys,
                Keyspace = new KeyspaceId(record.KeyspaceId),
            };
            lease.IsRenewable = !record.NotRenewable;
            foreach (var user in record.Users) lease.AddUser(new GroupId(user));
            Insert(lease);
        }
        foreach (var (id, key) in attached)
        {
            Invariant.That(_leases.TryGetValue(id, out var lease), "a lease stays while keys are attached to it");
            lease!.Attach(key);
            Bytes += Lease.BytesOf(key);
        }
        foreach (var lease in _leases.Values.Where(lease => lease.Phase == LeasePhase.Ending))
        {
            if (lease.Keys.Count > 0) _collecting.Add(lease.Id);
            if (lease.Users.Count > 0) _releasing.Add(lease.Id);
        }
        Now = state.GroupTimeUs;
        Volatile.Write(ref _agenda, BuildAgenda());
    }

    private bool IsLive(Lease lease) => lease.Phase == LeasePhase.Live && lease.Deadline > Now;

    private ulong DeadlineOf(ulong timeToLive) => Now > ulong.MaxValue - timeToLive ? ulong.MaxValue : Now + timeToLive;

    private void Insert(Lease lease)
    {
        _leases.Add(lease.Id, lease);
        if (lease.Keyspace != KeyspaceId.None) _keyspaceLeases++;
        Bytes += lease.Bytes;
        _agendaIsOld = true;
        if (lease.Phase == LeasePhase.Live && lease.Id.Owner != group) _known[lease.Id] = true;
        if (HasDeadline(lease)) _deadlines.Enqueue(lease, (lease.Deadline, lease.Id));
    }

    private void Collect(Lease lease)
    {
        _collecting.Add(lease.Id);
        _collectionAwaitsRelease = false;
        _agendaIsOld = true;
    }

    private void RemoveIfDone(Lease lease)
    {
        if (lease.Phase != LeasePhase.Ending || lease.Keys.Count > 0 || lease.Users.Count > 0 || lease.Pins > 0)
            return;
        _leases.Remove(lease.Id);
        if (lease.Keyspace != KeyspaceId.None) _keyspaceLeases--;
        lease.IsGone = true;
        Bytes -= lease.Bytes;
        hash.Change(EffectKind.LeaseRemoved, lease.Id.Value, 0, 0);
    }

    /// <summary>
    /// Renewed and ended leases may wait in the queue until they are this many more than those in the table.
    /// </summary>
    private const int StaleWaitingMax = 1024;

    private void DropStaleDeadlines()
    {
        if (_deadlines.Count <= 2 * _leases.Count + StaleWaitingMax) return;
        _deadlines.Clear();
        foreach (var lease in _leases.Values.Where(HasDeadline)) _deadlines.Enqueue(lease, (lease.Deadline, lease.Id));
    }

    private static bool HasDeadline(Lease lease) =>
        !lease.IsGone && lease.Phase != LeasePhase.Ending && lease.Deadline != ulong.MaxValue;

    /// <summary>
    /// The live lease or announcement with the earliest deadline, which stands at the head of the queue then.
    /// </summary>
    private Lease? PeekDeadline()
    {
        while (_deadlines.TryPeek(out var lease, out var place))
        {
            if (HasDeadline(lease) && lease.Deadline == place.Item1) return lease;
            _deadlines.Dequeue();
            if (HasDeadline(lease)) _deadlines.Enqueue(lease, (lease.Deadline, lease.Id));
        }
        return null;
    }

    private LeaseAgenda BuildAgenda()
    {
        _agendaIsOld = false;
        DropStaleDeadlines();
        var releases = new SortedDictionary<GroupId, List<LeaseId>>();
        foreach (var id in _releasing.Take(LeaseLimits.LeasesPerCommandMax))
            foreach (var user in _leases[id].Users)
            {
                if (!releases.TryGetValue(user, out var told)) releases.Add(user, told = []);
                told.Add(id);
            }
        return new LeaseAgenda(PeekDeadline()?.Deadline ?? ulong.MaxValue, IsCollecting,
            [.. releases.Select(release => new LeaseRelease(release.Key, release.Value))])
        {
            ExtendedIn = _extendedTerm > 0 && _keyspaceLeases > 0 ? new(_extendedTerm) : LeaseAgenda.Empty.ExtendedIn,
        };
    }
}
