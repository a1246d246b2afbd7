using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Wal;

namespace KvStore.Node.Startup;

/// <summary>
/// Decides what a corrupt WAL means for the replicas of a node. A replica whose checkpoint covers the missing entries
/// runs as usual. A replica that knows the end of its log starts once it has fetched them. Any other affected replica
/// stays stopped, so it never votes again, and the cluster rebuilds it under a new id.
/// </summary>
internal static class IncompleteLogs
{
    private const string Remedy = "The replica no longer votes, and is rebuilt once the other replicas have a quorum. "
        + "Its checkpoint is kept until then, and so is its log unless the WAL runs out of space. If the group cannot "
        + "get a quorum, see docs/operating/corruption.md";
    private const string FetchRemedy = "The replica starts once it has fetched them from other nodes, and is rebuilt "
        + "if no node has them. If the group cannot get a quorum, see docs/operating/corruption.md";

    /// <summary>Returns why the replica must stay stopped, or null if it has every entry that it needs.</summary>
    public static string? FindLoss(GroupState state, WalGroupRecovery log)
    {
        if (log.IsEndUnknown)
            return $"the WAL was corrupted, and may have lost votes or entries of group {log.Group}. {Remedy}";
        if (!log.HasGap) return null;

        // After a crash, the log may contradict an installed snapshot. Only an equal term rules that out.
        var next = new LogIndex(state.AppliedIndex).Next;
        var hasAppliedTerm = log.TermAt(LogIndex.Min(next, log.Last)) == new Term(state.AppliedTerm);
        var isCovered = next > log.First || (next == log.First && (!state.Installed || hasAppliedTerm));
        var remedy = IsRepairable(state, log) ? FetchRemedy : Remedy;
        return isCovered ? null
            : $"the WAL was corrupted, and lacks entries of group {log.Group} before entry {log.First}. {remedy}";
    }

    /// <summary>Whether copies of the missing entries would give the replica all that it has acknowledged.</summary>
    public static bool IsRepairable(GroupState state, WalGroupRecovery log) =>
        log is { HasGap: true, IsEndUnknown: false } && log.HardState.Term != Term.None
        && log.CompactedIndex.Value <= state.AppliedIndex;

    /// <summary>Whether the replica still knows its votes and the last entry that it has acknowledged.</summary>
    public static bool KnowsVotesAndEnd(WalGroupRecovery log) => !log.IsEndUnknown && log.HardState.Term != Term.None;

    /// <summary>Whether the group may have a replica on another node.</summary>
    public static bool MayHavePeers(GroupState state, WalGroupRecovery log) =>
        ConfigurationCodec.FromRecord(state.Configuration).Members().Count() != 1
        || log.ConfigurationChanges.Any(index => index.Value > state.AppliedIndex);

    /// <summary>Whether the log has outlived its replica, because the record of its removal was lost.</summary>
    public static bool IsLeftOver(WalGroupRecovery log, DataDirectory directory) =>
        log.IsEndUnknown && log.HardState == default && directory.Removed.HasAny(log.Group);

    /// <summary>Lets a corrupt WAL accept writes again, unless the node has lost entries and is on its own.</summary>
    /// <exception cref="NodeStartException">No other node can supply what was lost.</exception>
    public static void AcceptOrRefuse(Wal wal, IReadOnlyList<RecoveredReplica> recovered)
    {
        if (wal.Corruption is not { } corruption) return;

        var lost = recovered.Where(replica => replica.Corruption is not null && !replica.IsRemoved
            && (replica.Log.IsEndUnknown || replica.Log.HasGap)).Select(replica => replica.Group).ToList();
        if (lost.Count > 0 && !recovered.Any(replica => replica.MayHavePeers))
        {
            foreach (var replica in recovered) replica.Store?.Dispose();
            throw new NodeStartException(
                $"{corruption.Problem}. Acknowledged writes of the groups {string.Join(", ", lost)} may be lost, and "
                + "no other node has a copy, so the node does not start. Nothing was erased. Restore the file or a "
                + "backup (docs/operating/corruption.md)", corruption);
        }

        wal.AcceptCorruption();
    }
}
