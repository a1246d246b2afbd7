using System.ComponentModel;

namespace KvStore.Client.History;

/// <summary>
/// The timestamped change log of each range, which is retained until a continuous backup has stored it. It requires
/// cluster version 2. Thread-safe, and each call can be retried.
/// </summary>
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
}
