using KvStore.Raft.Replication;

namespace KvStore.Raft.Roles;

/// <summary>
/// Builds a leader's messages to a follower, packing entries into as few messages as the limits allow.
/// </summary>
internal sealed class AppendSender(Replica replica)
{
    private RaftLog Log => replica.Log;
    private RaftOptions Options => replica.Options;

    /// <summary>
    /// Queues the messages that the follower needs now. If no append carries the new commit index, a separate message
    /// is sent only if <paramref name="mustSendCommit"/> is set or the follower needs the index immediately.
    /// </summary>
    /// <returns>Whether the commit index still has to be sent.</returns>
    public bool Send(Progress progress, bool mustSendCommit)
    {
        if (progress.State == ProgressState.Snapshot) return false;
        if (progress.Next < Log.First || NeedsInitialSnapshot(progress))
        {
            NeedSnapshot(progress);
            return false;
        }
        if (progress.State == ProgressState.Probe)
        {
            if (!progress.IsProbing) SendAppend(progress, Options.AppendMessageBytesMax);
            return false;
        }
        Pipeline(progress);
        if (progress.AwaitsCommit || replica.SendsCommitEagerly)
        {
            (progress.AwaitsCommit, mustSendCommit) = (false, true);
            // Send the commit index in an empty append if entries are in flight. A heartbeat can tell the follower to
            // commit only the entries that it has acknowledged, but an append also covers those in flight.
            var reachable = LogIndex.Min(progress.Next.Previous, Log.Commit);
            if (reachable > progress.Match && reachable > progress.CommitSent) SendAppend(progress, bytesMax: 0);
        }
        if (LogIndex.Min(progress.Match, Log.Commit) <= progress.CommitSent) return false;
        // A commit index update needs no response, so it is sent as a heartbeat with round number 0.
        if (mustSendCommit) SendHeartbeat(progress, round: 0);
        return !mustSendCommit;
    }

    /// <summary>Whether a replica that joined with an empty log must start from a snapshot, even if the leader's log is
    /// complete. The replica needs the snapshot to learn the members of the group.
    /// The exception is a leader that has applied nothing yet, and so has no snapshot. That leader sends its log
    /// instead of waiting. If the new replica was added directly as a voter, the leader may be unable to commit
    /// anything without that replica's acknowledgement.</summary>
    private bool NeedsInitialSnapshot(Progress progress) =>
        progress.Next == LogIndex.None.Next && Log.Applied > LogIndex.None
            && !replica.Configurations.At(LogIndex.None).Contains(progress.Replica);

    public void SendHeartbeat(Progress progress, ulong round)
    {
        var commit = LogIndex.Min(progress.Match, Log.Commit);
        progress.CommitSent = LogIndex.Max(progress.CommitSent, commit);
        replica.Outbox.Send(new RaftMessage
        {
            Kind = MessageKind.Heartbeat,
            From = replica.Self,
            To = progress.Replica,
            Term = replica.Term,
            Commit = commit,
            Round = round,
            ClockMicroseconds = replica.ClockMicroseconds,
        });
    }

    private void Pipeline(Progress progress)
    {
        var inFlight = progress.InFlight;
        var bytesMax = Math.Min(Options.InFlightBytesMax, progress.InFlightBytesMax);
        var sent = false;
        while (progress.Next <= Log.Last && inFlight.Count < Options.InFlightMessagesMax && inFlight.Bytes < bytesMax)
        {
            SendAppend(progress, Math.Min(Options.AppendMessageBytesMax, bytesMax - inFlight.Bytes));
            sent = true;
        }
        if (sent) progress.NeedsCheck = false;
        else if (progress.NeedsCheck)
        {
            progress.NeedsCheck = false;
            SendAppend(progress, bytesMax: 0);
        }
    }

    /// <param name="progress">The progress of the recipient.</param>
    /// <param name="bytesMax">The size limit. 0 sends an empty append, which checks whether earlier appends
    /// arrived.</param>
    private void SendAppend(Progress progress, long bytesMax)
    {
        IReadOnlyList<Entry> entries = bytesMax > 0 && progress.Next <= Log.Last
            ? Log.Slice(progress.Next, bytesMax) : [];
        var previous = progress.Next.Previous;
        var last = previous + (ulong)entries.Count;
        var bytes = 0L;
        for (var i = 0; i < entries.Count; i++) bytes += entries[i].Size;
        replica.Outbox.Send(new RaftMessage
        {
            Kind = MessageKind.AppendEntries,
            From = replica.Self,
            To = progress.Replica,
            Term = replica.Term,
            Index = previous,
            LogTerm = Log.TermAt(previous),
            Entries = entries,
            Commit = Log.Commit,
        });
        progress.CommitSent = LogIndex.Max(progress.CommitSent, LogIndex.Min(Log.Commit, last));
        if (entries.Count > 0 || progress.State == ProgressState.Probe) progress.Sent(last, bytes);
    }

    private void NeedSnapshot(Progress progress)
    {
        // Do not send a snapshot to an unresponsive replica.
        if (replica.Now >= progress.Contact + Options.ElectionTimeoutMax) return;
        progress.BecomeSnapshot();
        replica.Outbox.SendSnapshot(progress.Replica);
    }
}
