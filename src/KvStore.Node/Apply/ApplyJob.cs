using KvStore.Node.Consensus;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine;

namespace KvStore.Node.Apply;

/// <summary>
/// A unit of work for an apply worker. The jobs of one replica run in order. Only the factory methods know which
/// payload belongs to which kind.
/// </summary>
internal readonly struct ApplyJob
{
    private readonly object? _subject;

    private ApplyJob(ApplyJobKind kind, ReplicaApplier applier, object? subject = null,
        int load = FastEntryClassifier.BytesMax + 1) =>
        (Kind, Applier, _subject, Load) = (kind, applier, subject, load);

    public ApplyJobKind Kind { get; }
    public ReplicaApplier Applier { get; }

    /// <summary>
    /// The estimated cost of the job. For entries that are quick to apply, it is their size. For a read, which only
    /// wakes its caller, it is 0. For all other jobs, it exceeds <see cref="FastEntryClassifier.BytesMax"/>.
    /// </summary>
    public int Load { get; }

    public bool IsBrief => Load <= FastEntryClassifier.BytesMax;

    /// <summary>
    /// Committed entries and, in the same order, the callers that wait for them. Not every entry has callers, so the
    /// two lists are matched by log index.
    /// </summary>
    public sealed record Committed(IReadOnlyList<Entry> Entries, IReadOnlyList<AppendedProposals> Waiting,
        Configuration? ConfigurationAtEnd);

    /// <summary>Applies entries. The state machine, if it is known, shows which keys are costly to write.</summary>
    public static ApplyJob Apply(ReplicaApplier applier, Committed committed, GroupStateMachine? machine = null) =>
        new(ApplyJobKind.Apply, applier, committed, LoadOf(committed, machine));
    public Committed Entries => (Committed)_subject!;

    /// <summary>
    /// Whether the entries may take so long that other groups should not wait for them
    /// (<see cref="SlowEntryClassifier"/>). Entries that contain only small puts and deletes are not parsed again.
    /// </summary>
    public bool IsLong => !IsBrief && Kind == ApplyJobKind.Apply && Entries.Entries.Any(SlowEntryClassifier.Is);

    /// <summary>Completes a read once its index has been applied.</summary>
    public static ApplyJob Read(ReplicaApplier applier, ReadWaiter waiter) =>
        new(ApplyJobKind.Read, applier, waiter, load: 0);
    public ReadWaiter Reader => (ReadWaiter)_subject!;

    /// <summary>Completes all reads of one ReadIndex round once their index has been applied.</summary>
    public static ApplyJob Read(ReplicaApplier applier, IReadOnlyList<ReadWaiter> waiters) =>
        new(ApplyJobKind.ReadTogether, applier, waiters, load: 0);
    public IReadOnlyList<ReadWaiter> Readers => (IReadOnlyList<ReadWaiter>)_subject!;

    /// <summary>Starts a checkpoint.</summary>
    public static ApplyJob Cut(ReplicaApplier applier) => new(ApplyJobKind.Cut, applier);

    /// <summary>
    /// Performs one step of deferred cleanup: writes some of the tombstones for a deleted key interval, and frees some
    /// compacted history.
    /// </summary>
    public static ApplyJob BacklogStep(ReplicaApplier applier) => new(ApplyJobKind.BacklogStep, applier);

    /// <summary>
    /// Runs an action on the state at one applied index. The job runs even if the replica has stopped, so the action
    /// must check whether it has.
    /// </summary>
    public static ApplyJob Inspect(ReplicaApplier applier, Action<ReplicaApplier> inspect) =>
        new(ApplyJobKind.Inspect, applier, inspect);

    /// <summary>
    /// Installs the state from a snapshot. This is the only job that runs while the replica is detached, that is, while
    /// its state is being replaced.
    /// </summary>
    public static ApplyJob Attach(ReplicaApplier applier, Action<ReplicaApplier> attach) =>
        new(ApplyJobKind.Attach, applier, attach);
    /// <summary>The payload of an inspect or attach job.</summary>
    public Action<ReplicaApplier> Action => (Action<ReplicaApplier>)_subject!;

    /// <summary>Reports that the applier's <see cref="SlowApplyWorker"/> has finished.</summary>
    public static ApplyJob Return(ReplicaApplier applier) => new(ApplyJobKind.Return, applier);

    /// <summary>Compares the state hash that another replica has reported.</summary>
    public static ApplyJob Compare(ReplicaApplier applier, HashReport report) =>
        new(ApplyJobKind.Hash, applier, report);
    public HashReport Report => (HashReport)_subject!;

    public static ApplyJob Stop(ReplicaApplier applier, string reason) => new(ApplyJobKind.Stop, applier, reason);
    public string Reason => (string)_subject!;

    private static int LoadOf(Committed committed, GroupStateMachine? machine)
    {
        var (load, next) = (0, 0);
        foreach (var entry in committed.Entries)
        {
            load += entry.Size;
            if (load > FastEntryClassifier.BytesMax) return FastEntryClassifier.BytesMax + 1;
            var waiting = next < committed.Waiting.Count && committed.Waiting[next].Index == entry.Index
                ? committed.Waiting[next++] : null;
            if (!(waiting?.AreBrief ?? FastEntryClassifier.Is(entry))
                || (machine is { Indexes.IsEmpty: false } && FastEntryClassifier.WritesIndexedRecords(entry, machine)))
                return FastEntryClassifier.BytesMax + 1;
        }
        return load;
    }
}

internal enum ApplyJobKind { Apply, Read, ReadTogether, Cut, BacklogStep, Inspect, Attach, Return, Hash, Stop }
