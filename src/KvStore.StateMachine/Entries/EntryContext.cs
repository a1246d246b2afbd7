using KvStore.Raft;
using KvStore.Shared.Updates;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using Transaction = KvStore.StateMachine.Protos.Commands.Transaction;

namespace KvStore.StateMachine.Entries;

/// <summary>The properties of the entry that is being applied, for use by its commands.</summary>
internal sealed class EntryContext
{
    public LogIndex Index { get; private set; }

    public Term Term { get; private set; }

    /// <summary>The entry's group time, in microseconds. A preview replaces it while it runs.</summary>
    public ulong Now { get; set; }

    /// <summary>The entry's time on the clock of key deadlines, in microseconds.</summary>
    public ulong KeyTime => KeyClock.At(Now);

    public Expiry.KeyClock KeyClock { get; } = new();

    /// <summary>
    /// How a key's version overflows, which depends on the cluster version in the entry. A replica's own copy of the
    /// cluster map cannot decide this, because replicas learn of an upgrade at different entries.
    /// </summary>
    public VersionOverflow VersionOverflow { get; private set; }

    /// <summary>The cluster version recorded in the entry, or 0 if that version is below 3.</summary>
    public uint ClusterVersion { get; private set; }

    /// <summary>The leader's limit for the values that atomic updates compute, or 0 if the entry has none.</summary>
    public uint ValueBytesMax { get; private set; }

    /// <summary>The bytes that the entry's atomic updates have processed so far.</summary>
    public long UpdateBytes { get; set; }

    /// <summary>The bytes of indexed records that the entry's commands have examined so far.</summary>
    public long IndexedBytes { get; set; }

    /// <summary>The indexes that the entry's writes maintain.</summary>
    public Indexes.IndexTable Indexes { get; } = new();

    /// <summary>The quotas under which the entry's writes are applied.</summary>
    public Keyspaces.KeyspaceTable Keyspaces { get; } = new();

    /// <summary>The role under which the entry's writes are applied.</summary>
    public Standby.GroupRole Role { get; } = new();

    /// <summary>
    /// Whether the transaction must be refused now and retried in a later log entry. This is the case if it has atomic
    /// updates, and earlier updates in this entry have already processed as many bytes as one transaction may. Without
    /// this limit, a small batch of patches could occupy the apply thread for minutes.
    /// </summary>
    public bool MustPostpone(Transaction transaction) => UpdateBytes >= UpdateLimits.ProcessedBytesMax
        && transaction.Success.Concat(transaction.Failure).Any(operation =>
            operation.Transaction is { } nested ? MustPostpone(nested) : operation.Put?.Update is not null);

    /// <summary>
    /// Returns the evaluator for a transaction that may still be refused. It gets what earlier updates in this entry
    /// have left of the limit. A few small updates do not count, so that the largest transactions cannot starve.
    /// </summary>
    public UpdateEvaluator CreateEvaluator() => new()
    {
        BytesMax = UpdateBytes >= UpdateLimits.JsonBytesMax && ClusterFeature.EntryUpdates.IsEnabledAt(ClusterVersion)
            ? UpdateLimits.ProcessedBytesMax - UpdateBytes : UpdateLimits.ProcessedBytesMax,
    };

    public void Begin(Entry entry, ulong groupTime, uint clusterVersion, uint valueBytesMax)
    {
        (Index, Term, Now, ValueBytesMax) = (entry.Index, entry.Term, groupTime, valueBytesMax);
        ResetLimits(clusterVersion);
    }

    /// <summary>Starts an entry, or a preview between two entries.</summary>
    public void ResetLimits(uint clusterVersion)
    {
        (ClusterVersion, UpdateBytes, IndexedBytes) = (clusterVersion, 0, 0);
        VersionOverflow = ClusterFeature.SaturatingVersions.IsEnabledAt(clusterVersion)
            ? VersionOverflow.Saturate : VersionOverflow.Wrap;
    }

    /// <summary>Returns the cause that a tombstone may store at the entry's cluster version.</summary>
    public DeletionCause CauseToStore(DeletionCause cause) =>
        ClusterFeature.DeletionCauses.IsEnabledAt(ClusterVersion) ? cause : DeletionCause.None;

    /// <summary>Returns the result of a refused command, in the encoding of the entry's cluster version.</summary>
    public CommandResult Refuse(CommandStatus status, Revision revision, Refusal refusal) =>
        new(status, revision) { Response = RefusalEncoding.Encode(refusal, ClusterVersion) };

    /// <summary>Adds the reason why a value could not be parsed, if the entry's cluster version stores it.</summary>
    public Refusal Explain(Refusal refusal, ValueFlaw flaw) =>
        flaw != ValueFlaw.Other && ClusterFeature.ValueFlaws.IsEnabledAt(ClusterVersion)
            ? new(RefusalCode.FlawedValue, (int)flaw, refusal) : refusal;

    /// <summary>Refuses a group command with <see cref="CommandStatus.FailedPrecondition"/>.</summary>
    public CommandResult Refuse(Refusal refusal) => Refuse(CommandStatus.FailedPrecondition, default, refusal);
}
