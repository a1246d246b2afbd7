using KvStore.Node.Consensus;
using KvStore.Raft;
using KvStore.Storage.Wal;

namespace KvStore.Node.Disk;

/// <summary>
/// The records and hard states of all groups that one loop iteration must persist, and the acknowledgements that
/// follow. The loop reuses the instance.
/// </summary>
internal sealed class WalSubmission(ReplicaLoop loop)
{
    public ReplicaLoop Loop { get; } = loop;
    public List<(GroupId Group, HardState State)> HardStates { get; } = [];
    public List<WalRecord> Records { get; } = [];
    public List<Acknowledgement> Acknowledgements { get; } = [];

    /// <summary>An optional callback that the writer calls when the submission is durable.</summary>
    public Action? Written { get; set; }

    public bool IsEmpty => HardStates.Count == 0 && Records.Count == 0 && Acknowledgements.Count == 0;

    public void Clear()
    {
        HardStates.Clear();
        Records.Clear();
        Acknowledgements.Clear();
        Written = null;
    }

    /// <summary>
    /// Reports to a driver that its entries up to (Last, Term) and its hard state are durable, so the messages may be
    /// sent.
    /// </summary>
    public readonly record struct Acknowledgement(ReplicaDriver Driver, LogIndex Last, Term Term, HardState? HardState,
        IReadOnlyList<RaftMessage> Messages);
}
