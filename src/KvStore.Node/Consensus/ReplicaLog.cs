using KvStore.Node.Disk;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Storage.Wal;

namespace KvStore.Node.Consensus;

/// <summary>
/// One replica's part of the WAL. It submits entries and votes, truncates the log after checkpoints, and discards the
/// log of a removed replica. It runs on the replica's loop.
/// </summary>
internal sealed class ReplicaLog(ReplicaDriver driver, RaftNode raft, GroupClock clock, DriverServices services)
{
    private readonly LogRetention _tail = new(services.Options, services.Budgets, raft.FirstIndex.Previous);
    private readonly RemovalDetector _removalDetector = new();
    private int _submissionsInFlight;
    private RemovalStep _removal;

    private enum RemovalStep { None, Told, Wanted, Written }

    /// <summary>Whether everything that was submitted is durable.</summary>
    public bool IsSynced => _submissionsInFlight == 0;

    /// <summary>Whether the WAL has discarded the replica's log and votes.</summary>
    public bool IsForgotten => _removal == RemovalStep.Written && IsSynced;

    private GroupReplica Replica => driver.Replica;

    /// <summary>
    /// Adds the state of a Ready to the iteration's WAL submission. Returns false if no sync is needed before its
    /// messages are sent.
    /// </summary>
    public bool TrySubmit(Ready ready, LoopIteration iteration)
    {
        if (ready.HardState is { } state) iteration.Wal.HardStates.Add((Replica.Group, state));
        if (ready.InstalledSnapshot is { } installed)
        {
            iteration.Wal.Records.Add(WalRecord.Reset(Replica.Group, installed.Index, installed.Term));
            _tail.Reset(installed.Index);
            services.Observer?.Reset(Replica, installed.Index, installed.Term);
        }
        if (ready.Entries.Count > 0)
        {
            iteration.Wal.Records.Add(WalRecord.Append(Replica.Group, ready.Entries));
            clock.Observe(ready.Entries, iteration.Now);
            _tail.Appended(ready.Entries);
            services.Observer?.Logged(Replica, ready.Entries);
        }
        if (ready.HardState is null && ready.Entries.Count == 0 && ready.InstalledSnapshot is null
            && (ready.MessagesAfterSync.Count == 0 || IsSynced))
            return false;
        _submissionsInFlight++;
        var (last, term) = ready.Entries.Count > 0 ? (ready.Entries[^1].Index, ready.Entries[^1].Term)
            : ready.InstalledSnapshot is { } snapshot ? (snapshot.Index, snapshot.Term)
            : (LogIndex.None, Term.None);
        iteration.Wal.Acknowledgements.Add(
            new WalSubmission.Acknowledgement(driver, last, term, ready.HardState, ready.MessagesAfterSync));
        return true;
    }

    /// <summary>Records that the oldest submission is durable.</summary>
    public void Acknowledge()
    {
        _submissionsInFlight--;
        if (IsForgotten) services.Removal.Forgotten(Replica);
    }

    /// <inheritdoc cref="ReplicaDriver.Checkpointed"/>
    public void Truncate(LogIndex index, LogIndex? slowest, LogIndex? retentionFloor, LoopIteration iteration)
    {
        var (toForget, toRelease) = (services.IndexToForget(Replica.Group), services.IndexToRelease(Replica.Group));
        // The log before a checkpoint serves only other replicas.
        var isAlone = raft.Configuration.Members().Count() == 1;
        var until = _tail.Checkpointed(index, slowest, toForget, retentionFloor, isAlone ? index : toRelease);
        // If the WAL must shrink, write the compaction record even if the Raft core has nothing to discard. The WAL may
        // still contain entries from before the start of the core's log (see Recovery.Start).
        var least = LogIndex.Max(toForget, toRelease) == LogIndex.None ? raft.FirstIndex : raft.FirstIndex.Previous;
        if (until > index || until < least || until == LogIndex.None) return;
        iteration.Wal.Records.Add(WalRecord.Compacted(Replica.Group, until, raft.TermAt(until)));
        raft.Compact(until);
        NodeLogMessages.Checkpointed(services.Logger, Replica.Group, index, raft.FirstIndex);
    }

    /// <summary>Begins to delete the replica once it has been removed from its group.</summary>
    public void NoticeRemoval()
    {
        if (_removal != RemovalStep.None || !_removalDetector.IsRemoved(Replica, raft, services.Map())) return;
        _removal = RemovalStep.Told;
        services.Removal.Begin(Replica);
    }

    /// <summary>
    /// Discards the log and the votes of a removed replica from the WAL, after all its pending writes.
    /// </summary>
    public void Forget() => _removal = RemovalStep.Wanted;

    /// <summary>Submits the record that <see cref="Forget"/> has requested, once no write is pending.</summary>
    public void SubmitRemoval(LoopIteration iteration)
    {
        if (_removal != RemovalStep.Wanted || !IsSynced) return;
        _removal = RemovalStep.Written;
        services.Leaders.Forget(Replica.Group);
        _submissionsInFlight++;
        iteration.Wal.Records.Add(WalRecord.Removed(Replica.Group));
        iteration.Wal.Acknowledgements.Add(
            new WalSubmission.Acknowledgement(driver, LogIndex.None, Term.None, null, []));
    }
}
