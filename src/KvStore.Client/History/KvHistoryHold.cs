using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>
/// Identifies a retention hold, which keeps a range's history from being compacted, and the backup that owns it.
/// </summary>
/// <param name="Name">The backup's name: 1 to 64 letters, digits, <c>-</c> and <c>_</c>.</param>
/// <param name="Log">The id of the backup's change log, which is one sequence of saved writes without gaps.</param>
/// <param name="Run">The sequence number of the backup process. Once a process with a greater number has used the hold,
/// calls with smaller numbers are rejected.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvHistoryHold(string Name, ulong Log, ulong Run)
{
    /// <summary>
    /// Whether the backup continues with the new ranges after a split or a merge. The new ranges inherit the hold and
    /// the revisions. If false, the cluster does not split, move or merge a range while the hold exists.
    /// </summary>
    public bool FollowsMoves { get; init; }

    /// <summary>
    /// Whether the backup that owns this retention hold saves all keyspaces, including future ones. If the keyspace
    /// <c>system</c> has such a hold, each new keyspace inherits the hold, so that its history is retained from its
    /// first write.
    /// </summary>
    public bool FollowsKeyspaces { get; init; }

    /// <summary>
    /// The id of an earlier log whose hold this log takes over if it is intact, or zero.
    /// </summary>
    public ulong PreviousLog { get; init; }

    /// <summary>
    /// Whether this log replaces one whose files are lost. The nodes' metrics then report no recovery point until the
    /// new log has one. Otherwise a new hold counts the age of the backup from its own beginning.
    /// </summary>
    public bool ReplacesLostLog { get; init; }

    /// <summary>The newest cluster version whose features the backup can save.</summary>
    public uint ReadableVersion { get; init; }
}
