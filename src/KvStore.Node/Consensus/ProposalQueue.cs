using KvStore.Node.Disk;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Consensus;

/// <summary>
/// The proposals of one group, owned by its loop: those waiting for the next entry, and those in the log that are
/// waiting to be committed. Waiting proposals are combined into one entry. While several entries are in flight, new
/// proposals accumulate into a larger batch.
/// </summary>
internal sealed class ProposalQueue(GroupReplica replica, EntryPayloadWriter writer, int entryBytesMax,
    long uncommittedBytesMax, int valueBytesMax, ProposalWindow window, Func<DateTimeOffset> wallClock,
    Func<ClusterMap?> map, WallClockStamps? stamps)
{
    private readonly Queue<WriteBatch> _batches = new();
    private readonly Queue<GroupProposal> _groupCommands = new();
    private readonly Queue<AppendedProposals> _appended = new();

    /// <summary>
    /// After a loss of leadership, the time at which callers with undecided entries fail with an unknown outcome.
    /// </summary>
    private MonotonicTime? _failAppendedAt;

    public bool IsEmpty => _batches.Count == 0 && _groupCommands.Count == 0 && _appended.Count == 0;

    /// <summary>
    /// Whether client writes are paused. While they are, write batches stay queued until their deadline, and Prepare
    /// commands of transactions are rejected so that they are retried. Other group commands are still proposed, because
    /// they keep leases alive and release key locks.
    /// </summary>
    public bool HoldsBatches { get; set; }

    /// <summary>Pauses client writes like <see cref="HoldsBatches"/>, and also the Prepares of snapshots.</summary>
    public bool AwaitsExpiry { get; set; }

    public void Add(WriteBatch batch) => _batches.Enqueue(batch);

    public void Add(GroupProposal proposal) => _groupCommands.Enqueue(proposal);

    /// <summary>
    /// Appends the waiting proposals to the log, as far as the limits allow. If this replica cannot propose, they all
    /// fail with an error that guarantees that they were not applied.
    /// </summary>
    /// <returns>When to call again if proposals are waiting only for the minimum interval between entries to pass;
    /// otherwise null.</returns>
    public MonotonicTime? Fold(RaftNode raft, Time.GroupClock clock, MonotonicTime now)
    {
        while (_batches.Count > 0 || _groupCommands.Count > 0)
        {
            var due = window.NextEntryAt(_appended.Count, raft.UncommittedBytes, now);
            if (due is null || due > now) return due;
            if (raft.Role != RaftRole.Leader)
            {
                RefuseWaiting(replica.NotLeaderError());
                break;
            }
            // The limit on uncommitted bytes is checked before the entry is added, so one entry may exceed it.
            // Otherwise a stream of small entries would starve a large entry.
            if (raft.UncommittedBytes >= uncommittedBytesMax || !AppendBatchedEntry(raft, clock, now)) break;
        }
        return null;
    }

    private bool AppendBatchedEntry(RaftNode raft, Time.GroupClock clock, MonotonicTime now)
    {
        var batches = new List<WriteBatch>(_batches.Count);
        var commands = new List<GroupProposal>();
        var time = clock.At(now);
        writer.Begin(time);
        while (_batches.TryPeek(out var batch))
        {
            if (batch.Deadline < now)
            {
                replica.Unqueue(_batches.Dequeue());
                batch.Failed(NotProposedInTime());
                continue;
            }
            if (HoldsBatches || AwaitsExpiry) break;
            if (batches.Count > 0 && writer.Length + batch.Commands.Bytes.Length > entryBytesMax) break;
            writer.Add(_batches.Dequeue().Commands.Bytes.Span);
            batches.Add(batch);
        }
        BatchGroupCommands(commands, now);
        if (batches.Count == 0 && commands.Count == 0) return false;
        if (replica.Machine is { Owned.IsHeld: true }) writer.Date((ulong)wallClock().ToUnixTimeSeconds());
        if (map() is { } known)
        {
            writer.AddClusterVersion(known.ClusterVersion);
            writer.AddValueLimit(valueBytesMax);
        }
        stamps?.Stamp(writer, time, now);

        var result = raft.Propose(writer.Finish(), now);
        foreach (var batch in batches) replica.ReleaseQueueSpace(batch);
        var appended = new AppendedProposals(result.Index, result.Term, batches, commands, now);
        if (result.Status == ProposeStatus.Accepted)
        {
            _appended.Enqueue(appended);
            window.Appended(raft.UncommittedBytes, now);
            _failAppendedAt = null;
            clock.Set(time, now);
            stamps?.Appended();
            return true;
        }
        appended.Fail(Refusal(result));
        return false;
    }

    /// <summary>
    /// Selects the group commands for the next entry. They have a size allowance separate from that of client writes,
    /// because a stream of large writes would otherwise keep key locks from being released and leases from being
    /// renewed.
    /// </summary>
    private void BatchGroupCommands(List<GroupProposal> commands, MonotonicTime now)
    {
        var (named, start) = (false, writer.Length);
        while (_groupCommands.TryPeek(out var proposal) && writer.Length - start < entryBytesMax
            && !(named && proposal.NamedByIndex))
        {
            _groupCommands.Dequeue();
            if (proposal.Deadline < now)
            {
                proposal.Completed(LogIndex.None, default, NotProposedInTime());
                continue;
            }
            if (HoldsBatches
                && proposal.Command is { PreparePart.Kind: PartKind.Transaction } or { Replicate: not null }
                    or { DecideTransaction.OwnParts.Count: > 0 })
            {
                proposal.Completed(LogIndex.None, default, AwaitsCheckpoint());
                continue;
            }
            if (AwaitsExpiry
                && proposal.Command is { PreparePart: not null } or { DecideTransaction.OwnParts.Count: > 0 })
            {
                proposal.Completed(LogIndex.None, default, IsExpiringKeys());
                continue;
            }
            named |= proposal.NamedByIndex;
            writer.Add(proposal.Command);
            commands.Add(proposal);
        }
    }

    /// <summary>Records that the entries up to this index are durable on this node.</summary>
    public void Logged(LogIndex last, MonotonicTime now)
    {
        foreach (var appended in _appended)
            if (appended.Index <= last) appended.Logged(now);
    }

    /// <summary>
    /// Returns the callers that wait for a committed entry, or null if there are none on this node. It also fails the
    /// callers whose entries were overwritten by another leader.
    /// </summary>
    public AppendedProposals? Take(Entry committed, MonotonicTime now)
    {
        while (_appended.TryPeek(out var appended) && appended.Index <= committed.Index)
        {
            _appended.Dequeue();
            if (appended.Index == committed.Index && appended.Term == committed.Term)
            {
                appended.Committed(now);
                window.Committed(now - appended.Times.Appended);
                return appended;
            }
            appended.Fail(LostLeadership());
        }
        return null;
    }

    /// <summary>
    /// Rejects the waiting proposals, which this replica will never append. The next leader may still commit the
    /// appended ones, so their callers wait until <paramref name="failAppendedAt"/>.
    /// </summary>
    public void LeadershipLost(MonotonicTime failAppendedAt)
    {
        RefuseWaiting(replica.NotLeaderError());
        _failAppendedAt = failAppendedAt;
    }

    public void FailUndecided(MonotonicTime now)
    {
        if (_failAppendedAt is not { } at || now < at) return;
        _failAppendedAt = null;
        FailAppended(LostLeadership());
    }

    public void RefuseWaiting(NodeError definite) => Refuse(definite, static _ => false, static _ => false);

    /// <summary>Rejects the waiting proposals that must not use the disk reserve.</summary>
    public void RefuseGrowth(DiskLevel level, NodeError definite) => Refuse(definite,
        batch => DiskReserveRules.Permits(level, batch.Commands), command => DiskReserveRules.Permits(level, command));

    /// <summary>Rejects the waiting proposals for which the given predicates return false.</summary>
    public void Refuse(NodeError definite, Func<WriteBatch, bool> keepsBatch, Func<GroupCommand, bool> keepsCommand)
    {
        for (var left = _batches.Count; left > 0; left--)
        {
            var batch = _batches.Dequeue();
            if (keepsBatch(batch))
            {
                _batches.Enqueue(batch);
                continue;
            }
            replica.Unqueue(batch);
            batch.Failed(definite);
        }
        for (var left = _groupCommands.Count; left > 0; left--)
        {
            var proposal = _groupCommands.Dequeue();
            if (keepsCommand(proposal.Command)) _groupCommands.Enqueue(proposal);
            else proposal.Completed(LogIndex.None, default, definite);
        }
    }

    public void FailAppended(NodeError error)
    {
        while (_appended.TryDequeue(out var appended)) appended.Fail(error);
    }

    private NodeError Refusal(ProposeResult result) => result.Status switch
    {
        ProposeStatus.NotLeader => replica.NotLeaderError(),
        ProposeStatus.Transferring =>
            new NodeError(NodeErrorCode.NotLeader,
                $"group {replica.Group} is transferring its leadership to another node")
            {
                RetryAfter = TimeSpan.FromMilliseconds(10),
            },
        _ => new NodeError(NodeErrorCode.ResourceExhausted,
            $"group {replica.Group} is overloaded: too many bytes are waiting to be committed; try again later")
        {
            RetryAfter = TimeSpan.FromMilliseconds(100),
        },
    };

    private NodeError AwaitsCheckpoint() =>
        new(NodeErrorCode.Unavailable, $"the log of group {replica.Group} is full until a checkpoint completes")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        };

    private NodeError IsExpiringKeys() =>
        new(NodeErrorCode.Unavailable, $"group {replica.Group} is deleting the keys that expired while it was down")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        };

    private static NodeError NotProposedInTime() =>
        new(NodeErrorCode.DeadlineExceeded, "the deadline passed before the write was proposed");

    private NodeError LostLeadership() =>
        new(NodeErrorCode.NotLeader,
            $"this node lost the leadership of group {replica.Group} after it had proposed the write")
        {
            OutcomeUnknown = true,
            LeaderNode = replica.View.Leader,
        };
}
