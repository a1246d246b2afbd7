using KvStore.Node.Apply;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>Callers whose commands stand in one entry of the log and who wait for it to be applied.</summary>
internal sealed class AppendedProposals(LogIndex index, Term term, List<WriteBatch> batches,
    List<GroupProposal> groupCommands, MonotonicTime now)
{
    public LogIndex Index { get; } = index;
    public Term Term { get; } = term;
    public List<WriteBatch> Batches { get; } = batches;
    public List<GroupProposal> GroupCommands { get; } = groupCommands;

    /// <summary>As far as it has come.</summary>
    public WriteTimes Times { get; private set; } = new(now, default, default, default);

    /// <summary>As <see cref="BriefEntry.Is"/> of their entry, without a look at its bytes.</summary>
    public bool AreBrief => GroupCommands.Count == 0 && Batches.TrueForAll(static batch => batch.Commands.OnlyStore);

    /// <summary>This node's disk has the entry.</summary>
    public void Logged(MonotonicTime now)
    {
        if (Times.Logged == default) Times = Times with { Logged = now };
    }

    public void Committed(MonotonicTime now)
    {
        Logged(now);
        Times = Times with { Committed = now };
    }

    public void Applied(MonotonicTime now) => Times = Times with { Applied = now };

    public void Fail(NodeError error)
    {
        foreach (var batch in Batches) batch.Failed(error);
        foreach (var command in GroupCommands) command.Completed(LogIndex.None, default, error);
    }
}
