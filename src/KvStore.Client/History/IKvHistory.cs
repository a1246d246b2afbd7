using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>
/// The timestamped change log of each range, which is retained until a continuous backup has stored it.
/// Thread-safe, and each call can be retried.
/// </summary>
/// <remarks>
/// The calls follow a range that moves. After a split or a merge, the calls for retention holds and changes fail with
/// <see cref="KvUnavailableException.IsRangeReplaced"/>.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IKvHistory
{
    /// <summary>
    /// Creates a retention hold, which keeps a range's history from the returned revision onwards. It replaces any hold
    /// of the same name on that range.
    /// </summary>
    /// <exception cref="KvPreconditionFailedException">A backup with a greater <see cref="KvHistoryHold.Run"/> owns the
    /// name, or 8 other backups already hold the range.</exception>
    Task<KvHistoryMark> BeginAsync(KvRangePlace range, KvHistoryHold hold,
        CancellationToken cancellationToken = default);

    /// <summary>Releases the history that has been saved, and returns the range's current position.</summary>
    /// <exception cref="KvNotFoundException">The range has no retention hold for this log.</exception>
    /// <exception cref="KvCompactedException">The unsaved history exceeded the amount that the nodes
    /// retain.</exception>
    /// <exception cref="KvPreconditionFailedException">A backup with a greater <see cref="KvHistoryHold.Run"/> owns the
    /// name.</exception>
    Task<KvHistoryMark> AdvanceAsync(KvRangePlace range, KvHistoryHold hold, KvHistoryMark saved,
        CancellationToken cancellationToken = default);

    /// <summary>
    /// Reads the writes with revisions greater than <paramref name="after"/> and at most <paramref name="through"/>, in
    /// order. The upper bound must be a revision that <see cref="AdvanceAsync"/> returned.
    /// </summary>
    /// <exception cref="KvCompactedException">The writes are no longer retained.</exception>
    IAsyncEnumerable<KvChange> ReadAsync(KvRangePlace range, ulong after, ulong through,
        CancellationToken cancellationToken = default);

    /// <summary>Releases the retention holds of a backup on all ranges.</summary>
    /// <returns>False if no hold had that name.</returns>
    Task<bool> ReleaseAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>
    /// Releases the retention holds of a backup that covers only the given keyspaces. The call succeeds even if the
    /// groups of other keyspaces are unavailable.
    /// </summary>
    /// <returns>False if no hold had that name.</returns>
    Task<bool> ReleaseInKeyspacesAsync(string name, IEnumerable<string> keyspaces,
        CancellationToken cancellationToken = default) => ReleaseAsync(name, cancellationToken);

    /// <summary>
    /// Takes one snapshot of several ranges and keyspaces. It includes every write that was acknowledged before the
    /// call, and every transaction entirely or not at all.
    /// </summary>
    Task<IReadOnlyList<KvRangeRevision>> SnapshotAsync(KvSnapshotScope scope,
        CancellationToken cancellationToken = default) => throw NoSnapshots();

    /// <summary>
    /// Keeps the current and all later revisions of the scope's ranges readable for the given time. A call with the id
    /// of an existing hold renews it, and a time of zero releases it. <see cref="KvSnapshotHold"/> manages the renewal
    /// and the release.
    /// </summary>
    Task HoldSnapshotAsync(KvSnapshotScope scope, ulong id, TimeSpan timeToLive,
        CancellationToken cancellationToken = default) => throw NoSnapshots();

    /// <summary>Reads the part of an interval that lies in one range of a snapshot, in key order.</summary>
    /// <exception cref="KvCompactedException">The revision has been compacted.</exception>
    IAsyncEnumerable<KvEntry> ScanAsync(KvRangeRevision snapshot, KvRange keys,
        CancellationToken cancellationToken = default) => throw NoSnapshots();

    /// <summary>
    /// Records that a full backup of all keyspaces has just completed, so that the nodes' metrics and the web console
    /// can show its age. The default implementation records nothing.
    /// </summary>
    Task RecordBackupAsync(CancellationToken cancellationToken = default) => Task.CompletedTask;

    private NotSupportedException NoSnapshots() => new($"{GetType().Name} does not implement snapshots.");
}
