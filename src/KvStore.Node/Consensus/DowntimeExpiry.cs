using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>
/// After all replicas of a group were down, delays the new leader's requests until it has deleted the keys whose
/// deadlines passed meanwhile (docs/internals/decisions/time.md). It runs on the replica's loop.
/// </summary>
/// <remarks>
/// A restarted replica owes this work until it has done it, or hears from a leader that does not owe it. An ordinary
/// change of the leader therefore delays nothing.
/// </remarks>
internal sealed class DowntimeExpiry(GroupReplica replica, RaftNode raft, WallClockStamps stamps,
    ProposalQueue proposals, NodeOptions options)
{
    /// <summary>The most requests of followers for a read index that are kept. Followers repeat the others.</summary>
    private const int DeferredReadsMax = 64;

    /// <summary>How long requests wait while the deletion makes no progress, for example on a full disk.</summary>
    private static readonly TimeSpan StallMax = TimeSpan.FromSeconds(5);

    private readonly Queue<RaftMessage> _deferredReads = new();
    private Stage _stage = replica.Group == GroupId.Meta || replica.StartedEmpty ? Stage.Done : Stage.Owed;
    private Term _term;
    private MonotonicTime _giveUpAt;

    /// <summary>The entry that must be applied before the state tells which keys are due.</summary>
    private LogIndex _awaited;

    private LogIndex _appliedSeen;
    private long _fewestSetAside;

    /// <summary>The key time at which the downtime was counted. Later deadlines delay nothing.</summary>
    private ulong _resumedAt;

    private enum Stage
    {
        Done,

        /// <summary>The replica does not lead, and must do the work if it is elected.</summary>
        Owed,

        /// <summary>No entry is appended, because the first one must count the downtime.</summary>
        ComparingClocks,

        /// <summary>The log is being applied, which reveals whether any key has a TTL.</summary>
        Replaying,

        Counting,
        DeletingKeys,

        /// <summary>Locked and indexed keys remain. Writes are allowed, because transactions delete them.</summary>
        DeletingSetAsideKeys,
    }

    public bool HoldsEntries => _stage == Stage.ComparingClocks;

    public bool HoldsWrites => _stage is > Stage.Owed and < Stage.DeletingSetAsideKeys;

    public bool HoldsReads => _stage > Stage.Owed;

    public void Tell(GroupMessage message) =>
        message.OwesDowntime = raft.Role == RaftRole.Leader && _stage != Stage.Done;

    /// <summary>Takes the debt over from the leader, together with its group time.</summary>
    public void Learn(GroupMessage message, RaftMessage decoded)
    {
        var isFromLeader = decoded.Term == raft.Term && decoded.From == raft.Leader;
        if (!isFromLeader || message.GroupTimeUs == 0) return;

        _stage = message.OwesDowntime ? Stage.Owed : Stage.Done;
        stamps.CountsDowntime = false;
    }

    /// <summary>Keeps a follower's request for a read index while reads are held.</summary>
    /// <returns>False if the Raft core may receive the message now.</returns>
    public bool TryDefer(RaftMessage message)
    {
        if (message.Kind != MessageKind.ReadIndex || _stage == Stage.Done || raft.Role != RaftRole.Leader) return false;

        if (_deferredReads.Count == DeferredReadsMax) _deferredReads.Dequeue();
        _deferredReads.Enqueue(message);
        return true;
    }

    /// <summary>Advances as far as possible. Call it in each iteration, before proposals and reads.</summary>
    public void Run(MonotonicTime now)
    {
        if (_stage != Stage.Done) Advance(now);
        while (!HoldsReads && _deferredReads.TryDequeue(out var read)) raft.Step(read, now);
    }

    private void Advance(MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader || raft.Term != _term) _stage = Stage.Owed;
        if (raft.Role != RaftRole.Leader) return;

        while (_stage != Stage.Done && NextStage(now) is var next && next != _stage)
        {
            _stage = next;
            _giveUpAt = now + (next == Stage.ComparingClocks ? options.ElectionTimeoutMax : StallMax);
        }

        if (_stage > Stage.ComparingClocks && HasStalled(now)) _stage = Stage.Done;
    }

    private Stage NextStage(MonotonicTime now) => _stage switch
    {
        Stage.Owed => Begin(),
        Stage.ComparingClocks => CompareClocks(now),
        Stage.Replaying => AwaitReplay(now),
        Stage.Counting => AwaitCount(now),
        _ => AwaitDeletions(),
    };

    private Stage Begin()
    {
        _term = raft.Term;
        _awaited = raft.LastIndex;
        _fewestSetAside = long.MaxValue;
        return stamps.IsEnabled ? Stage.ComparingClocks : Stage.Done;
    }

    /// <summary>If the clocks of the electing majority disagree, the other voters get time to report theirs.</summary>
    private Stage CompareClocks(MonotonicTime now)
    {
        var doClocksAgree = stamps.Estimate(now) is { Doubt: <= WallClockStamps.ToleranceMicroseconds };
        if (!doClocksAgree && now < _giveUpAt) return Stage.ComparingClocks;

        stamps.CountsDowntime = true;
        return Stage.Replaying;
    }

    private Stage AwaitReplay(MonotonicTime now)
    {
        if (replica.Applied < _awaited || replica.Machine is not { } machine) return Stage.Replaying;
        if (machine.Expiries.Count == 0) return Stage.Done;

        // Any entry counts the downtime. This one is proposed because the group may have no other.
        var command = new GroupCommand { ExpireKeys = new ExpireKeys { KeysMax = 1 } };
        proposals.Add(new GroupProposal(command, now + StallMax, (index, _, error) =>
        {
            if (error is null) replica.Loop.Post(LoopInput.Applied(replica, index));
        }));
        _awaited = raft.LastIndex.Next;
        return Stage.Counting;
    }

    private Stage AwaitCount(MonotonicTime now)
    {
        if (stamps.CountsDowntime) _awaited = raft.LastIndex.Next;
        if (replica.Applied < _awaited) return Stage.Counting;

        _resumedAt = replica.KeyTimeAt(now);
        return Stage.DeletingKeys;
    }

    private Stage AwaitDeletions()
    {
        // A closed group deletes no expired keys.
        if (replica.Machine is not { Role.IsClosed: false, Expiries: var schedule }) return Stage.Done;
        if (schedule.NextDeadline <= _resumedAt) return _stage;
        return schedule.SetAsideCount > 0 ? Stage.DeletingSetAsideKeys : Stage.Done;
    }

    /// <summary>While writes flow, only a new minimum of the remaining keys counts as progress.</summary>
    private bool HasStalled(MonotonicTime now)
    {
        if (HoldsWrites && replica.Applied > _appliedSeen)
        {
            _appliedSeen = replica.Applied;
            _giveUpAt = now + StallMax;
        }
        else if (!HoldsWrites && replica.Machine?.Expiries.SetAsideCount is { } setAside && setAside < _fewestSetAside)
        {
            _fewestSetAside = setAside;
            _giveUpAt = now + StallMax;
        }

        return now >= _giveUpAt;
    }
}
