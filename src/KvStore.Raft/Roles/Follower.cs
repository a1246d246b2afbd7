namespace KvStore.Raft.Roles;

/// <summary>
/// The role that accepts the leader's entries (Raft paper §5.3), forwards reads, and starts an election when the leader
/// is unresponsive.
/// </summary>
internal sealed class Follower(Replica replica) : Role(replica)
{
    public override RaftRole Kind => RaftRole.Follower;

    public override void Tick()
    {
        Replica.Reads.Tick();
        if (Replica.Now < Replica.ElectionDue) return;
        if (Replica.CampaignsLast && !Replica.Configuration.IsSoleVoter(Replica.Self)
            && Replica.Now < Replica.ElectionDue + Replica.Options.ElectionTimeoutMax)
            return;
        if (Replica.MayCampaign) Campaign();
        else Replica.ResetElectionTimer();
    }

    /// <summary>
    /// Accepts a snapshot from a former leader, which is safe because a snapshot covers only committed entries. The
    /// acknowledgement goes to the current leader.
    /// </summary>
    public void OnSnapshotOfOlderTerm(RaftMessage message)
    {
        Take(message);
        if (Replica.Leader != ReplicaId.None) Accept(Replica.Leader, Log.Commit);
    }

    protected override void OnLeaderMessage(RaftMessage message)
    {
        Replica.HeardLeader(message.From);
        switch (message.Kind)
        {
            case MessageKind.AppendEntries: OnAppendEntries(message); break;
            case MessageKind.Heartbeat: OnHeartbeat(message); break;
            default: OnInstallSnapshot(message); break;
        }
    }

    protected override void OnTimeoutNow(RaftMessage message)
    {
        if (message.From != Replica.Leader || !Replica.Configuration.IsVoter(Replica.Self)) return;
        Replica.BecomeCandidate(CampaignKind.Transfer);
    }

    private void OnAppendEntries(RaftMessage message)
    {
        if (!IsWellFormed(message)) return;
        if (message.Index < Log.Commit)
        {
            // The message is stale. The log already matches the leader's log up to the commit index.
            Accept(message.From, Log.Commit);
            return;
        }
        if (!Log.Matches(message.Index, message.LogTerm))
        {
            Refuse(message);
            return;
        }
        var last = message.Index + (ulong)message.Entries.Count;
        AppendNew(message.Entries);
        CommitTo(LogIndex.Min(message.Commit, last));
        Accept(message.From, last);
    }

    /// <summary>
    /// Appends the entries that the log does not already contain. Matching entries are skipped, so that a delayed or
    /// duplicate message does not truncate newer entries.
    /// </summary>
    private void AppendNew(IReadOnlyList<Entry> entries)
    {
        var i = 0;
        while (i < entries.Count && Log.Matches(entries[i].Index, entries[i].Term)) i++;
        if (i == entries.Count) return;
        if (entries[i].Index <= Log.Last) Replica.TruncateFrom(entries[i].Index);
        for (; i < entries.Count; i++) Replica.Append(entries[i]);
    }

    private void Refuse(RaftMessage message)
    {
        var hint = Log.LastAtMost(message.Index, message.LogTerm);
        Replica.Outbox.Send(new RaftMessage
        {
            Kind = MessageKind.AppendEntriesResponse,
            From = Replica.Self,
            To = message.From,
            Term = Replica.Term,
            Index = message.Index,
            Reject = true,
            HintIndex = hint,
            LogTerm = Log.TermAt(hint),
        });
    }

    private void OnHeartbeat(RaftMessage message)
    {
        // Ignore a commit index beyond the end of the log, which is always safe. Such an index means that this replica
        // has lost entries that it had acknowledged.
        if (message.Commit <= Log.Last) CommitTo(message.Commit);
        if (message.Round == 0) return;
        // Respond without waiting for the term to be synced, because a heartbeat response confirms no vote and no
        // entry. The response does promise the leader that this replica will not vote for an election timeout. That
        // promise holds after a crash too, because a restarted replica refuses all votes for as long as it promised.
        Replica.Outbox.Send(new RaftMessage
        {
            Kind = MessageKind.HeartbeatResponse,
            From = Replica.Self,
            To = message.From,
            Term = Replica.Term,
            Round = message.Round,
            ClockMicroseconds = Replica.ClockMicroseconds,
            Promise = Replica.Voter.Reported,
        });
    }

    private void OnInstallSnapshot(RaftMessage message)
    {
        Take(message);
        Accept(message.From, Log.Commit);
    }

    private void Take(RaftMessage snapshot)
    {
        if (snapshot.Configuration is null || snapshot.Index <= Log.Commit) return;
        if (Log.Matches(snapshot.Index, snapshot.LogTerm))
        {
            Log.CommitTo(snapshot.Index);
            return;
        }
        Log.Reset(snapshot.Index, snapshot.LogTerm);
        Replica.Configurations.Reset(snapshot.Index, snapshot.Configuration);
        Replica.Outbox.Installed(new SnapshotMetadata(snapshot.Index, snapshot.LogTerm, snapshot.Configuration));
    }

    private void CommitTo(LogIndex index)
    {
        if (index <= Log.Commit) return;
        Log.CommitTo(index);
        if (Replica.Configurations.LatestIndex <= index && !Replica.Configuration.Contains(Replica.Self))
            Replica.LearnRemoval(index);
    }

    /// <summary>
    /// Acknowledges that the log matches up to <paramref name="index"/>. The message is sent only after the log is
    /// synced.
    /// </summary>
    private void Accept(ReplicaId leader, LogIndex index) => Replica.Outbox.AcknowledgeAfterSync(new RaftMessage
    {
        Kind = MessageKind.AppendEntriesResponse,
        From = Replica.Self,
        To = leader,
        Term = Replica.Term,
        Index = index,
    });

    private static bool IsWellFormed(RaftMessage message)
    {
        var term = message.LogTerm;
        for (var i = 0; i < message.Entries.Count; i++)
        {
            var entry = message.Entries[i];
            if (entry.Index != message.Index + (ulong)(i + 1) || entry.Term < term || entry.Term > message.Term)
                return false;
            term = entry.Term;
        }
        return true;
    }
}
