using KvStore.Raft;
using KvStore.Shared.Updates;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Entries;

/// <summary>The properties of the entry that is being applied, for use by its commands.</summary>
internal sealed class EntryContext
{
    public LogIndex Index { get; private set; }

    public Term Term { get; private set; }

    /// <summary>The entry's group time, in microseconds.</summary>
    public ulong Now { get; private set; }

    /// <summary>
    /// How a key's version overflows, which depends on the cluster version in the entry. A replica's own copy of the
    /// cluster map cannot decide this, because replicas learn of an upgrade at different entries.
    /// </summary>
    public VersionOverflow VersionOverflow { get; private set; }

    /// <summary>The cluster version recorded in the entry, or 0 if that version is below 3.</summary>
    public uint ClusterVersion { get; private set; }

    /// <summary>The bytes that the entry's atomic updates have processed so far.</summary>
    public long UpdateBytes { get; set; }

    /// <summary>
    /// Whether the entry must refuse further transactions, because its atomic updates have done as much work as one
    /// transaction may. A small batch of patches could otherwise occupy the apply thread for minutes.
    /// </summary>
    public bool HasExhaustedUpdates => UpdateBytes >= UpdateLimits.ProcessedBytesMax;

    /// <summary>The quotas under which the entry's writes are applied.</summary>
    public Keyspaces.KeyspaceTable Keyspaces { get; } = new();

    public void Begin(Entry entry, ulong groupTime, uint clusterVersion)
    {
        (Index, Term, Now) = (entry.Index, entry.Term, groupTime);
        (ClusterVersion, UpdateBytes) = (clusterVersion, 0);
        VersionOverflow = ClusterFeature.SaturatingVersions.IsEnabledAt(clusterVersion)
            ? VersionOverflow.Saturate : VersionOverflow.Wrap;
    }

    /// <summary>Returns the result of a refused command, in the encoding of the entry's cluster version.</summary>
    public CommandResult Refuse(CommandStatus status, Revision revision, Refusal refusal) =>
        new(status, revision) { Response = RefusalEncoding.Encode(refusal, ClusterVersion) };

    /// <summary>Refuses a group command with <see cref="CommandStatus.FailedPrecondition"/>.</summary>
    public CommandResult Refuse(Refusal refusal) => Refuse(CommandStatus.FailedPrecondition, default, refusal);
}
