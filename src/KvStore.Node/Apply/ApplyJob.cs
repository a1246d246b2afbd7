using KvStore.Node.Consensus;
using KvStore.Node.Peer;
using KvStore.Node.Reads;
using KvStore.Raft;

namespace KvStore.Node.Apply;

/// <summary>
/// One thing for an apply worker to do for one replica, in order with the others of that replica. Which kind holds what
/// is said here alone, by the methods that make them.
/// </summary>
internal readonly struct ApplyJob
{
    private readonly object? _subject;

    private ApplyJob(ApplyJobKind kind, ReplicaApplier applier, object? subject = null,
        int load = BriefEntry.BytesMax + 1) => (Kind, Applier, _subject, Load) = (kind, applier, subject, load);

    public ApplyJobKind Kind { get; }
    public ReplicaApplier Applier { get; }

    /// <summary>
    /// What it keeps the worker: the size of entries that are brief to apply, nothing for readers, who are only woken;
    /// of anything else more than <see cref="BriefEntry.BytesMax"/>.
    /// </summary>
    public int Load { get; }

    /// <summary>
    /// Committed entries and, in the same order, who waits for them (fewer than entries, found by index).
    /// </summary>
    public sealed record Committed(IReadOnlyList<Entry> Entries, IReadOnlyList<AppendedProposals> Waiting,
        Configuration? ConfigurationAtEnd);

    public static ApplyJob Apply(ReplicaApplier applier, Committed committed) =>
        new(ApplyJobKind.Apply, applier, committed, LoadOf(committed));
    public Committed Entries => (Committed)_subject!;

    /// <summary>
    /// Entries that other groups should not wait for (<see cref="LongEntry"/>). Small puts and deletes alone are not
    /// looked at again.
    /// </summary>
    public bool IsLong => Load > BriefEntry.BytesMax && Kind == ApplyJobKind.Apply && Entries.Entries.Any(LongEntry.Is);

    /// <summary>A read waits until its index is applied.</summary>
    public static ApplyJob Read(ReplicaApplier applier, ReadWaiter waiter) =>
        new(ApplyJobKind.Read, applier, waiter, load: 0);
    public ReadWaiter Reader => (ReadWaiter)_subject!;

    /// <summary>The same, of all reads of one round.</summary>
    public static ApplyJob Read(ReplicaApplier applier, IReadOnlyList<ReadWaiter> waiters) =>
        new(ApplyJobKind.ReadTogether, applier, waiters, load: 0);
    public IReadOnlyList<ReadWaiter> Readers => (IReadOnlyList<ReadWaiter>)_subject!;

    /// <summary>A checkpoint is to be cut.</summary>
    public static ApplyJob Cut(ReplicaApplier applier) => new(ApplyJobKind.Cut, applier);

    /// <summary>
    /// Somebody wants the state as of one applied index. It runs in a stopped replica too, and has to look.
    /// </summary>
    public static ApplyJob Inspect(ReplicaApplier applier, Action<ReplicaApplier> inspect) =>
        new(ApplyJobKind.Inspect, applier, inspect);

    /// <summary>Puts a new state in; the only job that a detached replica does.</summary>
    public static ApplyJob Attach(ReplicaApplier applier, Action<ReplicaApplier> attach) =>
        new(ApplyJobKind.Attach, applier, attach);
    /// <summary>Of an inspection, or of what puts a new state in.</summary>
    public Action<ReplicaApplier> Action => (Action<ReplicaApplier>)_subject!;

    /// <summary>The applier is back from its <see cref="LongApplyWorker"/>.</summary>
    public static ApplyJob Return(ReplicaApplier applier) => new(ApplyJobKind.Return, applier);

    /// <summary>Another replica tells its hash.</summary>
    public static ApplyJob Compare(ReplicaApplier applier, HashReport report) =>
        new(ApplyJobKind.Hash, applier, report);
    public HashReport Report => (HashReport)_subject!;

    public static ApplyJob Stop(ReplicaApplier applier, string reason) => new(ApplyJobKind.Stop, applier, reason);
    public string Reason => (string)_subject!;

    private static int LoadOf(Committed committed)
    {
        var (load, next) = (0, 0);
        foreach (var entry in committed.Entries)
        {
            load += entry.Size;
            if (load > BriefEntry.BytesMax) return BriefEntry.BytesMax + 1;
            var waiting = next < committed.Waiting.Count && committed.Waiting[next].Index == entry.Index
                ? committed.Waiting[next++] : null;
            if (!(waiting?.AreBrief ?? BriefEntry.Is(entry))) return BriefEntry.BytesMax + 1;
        }
        return load;
    }
}

internal enum ApplyJobKind { Apply, Read, ReadTogether, Cut, Inspect, Attach, Return, Hash, Stop }
