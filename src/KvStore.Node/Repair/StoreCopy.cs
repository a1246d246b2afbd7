using KvStore.Node.Replicas;
using KvStore.Node.Snapshots;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;
using KvStore.Storage.Wal;

namespace KvStore.Node.Repair;

/// <summary>The progress of one stopped replica of <see cref="StoreCopies"/>.</summary>
internal sealed class StoreCopy(GroupReplica stopped, WalGroupRecovery log)
{
    public GroupReplica Stopped => stopped;

    /// <summary>The time of the next request, or null before the first check.</summary>
    public MonotonicTime? AskAt { get; set; }

    public int Requests { get; set; }

    /// <summary>The snapshot that is arriving or being installed, or null.</summary>
    public IncomingSnapshot? Stream { get; set; }

    /// <summary>The new store, once it has replaced the old one on disk.</summary>
    public GroupStore? Store { get; set; }

    public bool IsInstalling => Store is not null || Stream is { IsInstalling: true };

    /// <summary>
    /// The lowest index of a usable snapshot. The log has every entry after that index, and knows the term at it.
    /// </summary>
    public LogIndex IndexMin { get; private set; } =
        log.HasGap ? LogIndex.Min(log.First, log.Last) : log.CompactedIndex;

    /// <summary>Takes note of the entries that a full WAL has discarded since the start of the node.</summary>
    public void NoteFirstEntry(LogIndex first) => IndexMin = LogIndex.Max(IndexMin, first.Previous);

    /// <summary>
    /// Describes the replica with the new store. The entries after the snapshot remain if they continue it. Otherwise
    /// they contradict a committed entry, so they can never be committed.
    /// </summary>
    public RecoveredReplica Describe(GroupState state) => new(stopped.Group, Store, state, log, null)
    {
        StoreIsCopied = true,
        LogIsDiscarded = log.TermAt(new LogIndex(state.AppliedIndex)) != new Term(state.AppliedTerm),
    };
}
