using KvStore.Node.Apply;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>The callers whose commands are in one log entry and who wait for it to be applied.</summary>
internal sealed class AppendedProposals(LogIndex index, Term term, List<WriteBatch> batches,
    List<GroupProposal> groupCommands, MonotonicTime now)
{
    public LogIndex Index { get; } = index;
    public Term Term { get; } = term;
    public List<WriteBatch> Batches { get; } = batches;
    public List<GroupProposal> GroupCommands { get; } = groupCommands;

    /// <summary>The times of the stages that the entry has reached so far.</summary>
    public WriteTimes Times { get; private set; } = new(now, default, default, default);

    /// <summary>
    /// Whether the entry is quick to apply. The result equals <see cref="FastEntryClassifier.Is"/>, but is computed
    /// without parsing the entry.
    /// </summary>
    public bool AreBrief =>
        GroupCommands.Count == 0 && Batches.TrueForAll(static batch => batch.Commands.HasOnlyBlindWrites);

    public int BatchBytes => Batches.Sum(static batch => batch.Commands.Bytes.Length);

    /// <summary>
    /// The time from appending the entry to applying it, which is valid once the entry is applied. It is null if the
    /// entry has only group commands and bulk loads.
    /// </summary>
    public TimeSpan? ForegroundLatency =>
        Batches.Exists(static batch => !batch.IsBulk) ? Times.Applied - Times.Appended : null;

    /// <summary>Records that the entry is durable on this node.</summary>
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
        foreach (var batch in Batches)
        {
            batch.Stages.Add(Times);
            batch.ReleaseDeletion();
            batch.Failed(error);
        }
        foreach (var command in GroupCommands)
        {
            command.Times = Times;
            command.Completed(LogIndex.None, default, error);
        }
    }
}
