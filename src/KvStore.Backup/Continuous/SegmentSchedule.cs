using KvStore.Backup.Files;

namespace KvStore.Backup.Continuous;

/// <summary>
/// Decides whether to store a segment that has no changes. Such a segment only extends the recovery window and costs
/// two requests to an object store, so it is stored soon after a change, but only rarely while the cluster is idle.
/// </summary>
/// <param name="idleInterval">The time between segments while the cluster is idle.</param>
/// <param name="time">The clock.</param>
internal sealed class SegmentSchedule(TimeSpan idleInterval, TimeProvider time)
{
    /// <summary>
    /// The idle interval for object stores. A segment consists of two objects, so this interval amounts to one PUT per
    /// minute.
    /// </summary>
    public static readonly TimeSpan ObjectStoreIdleInterval = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The number of seconds by which the recovery window must extend beyond the last write before the log counts as
    /// idle.
    /// </summary>
    private const int SecondsAfterWrites = 3;

    private bool _isRequested = true;
    private long _wantedRecoveryPoint;
    private long _lastStored;

    /// <summary>
    /// Requests that segments are stored even if they have no changes, until the log has a new recovery point.
    /// </summary>
    public void Request() => _isRequested = true;

    /// <summary>Whether <paramref name="next"/> must be stored although it has no changes.</summary>
    public bool IsDue(SegmentManifest last, SegmentManifest next) =>
        _isRequested || time.GetElapsedTime(_lastStored) >= idleInterval
        || (last.Until < _wantedRecoveryPoint && next.Until > last.Until);

    public void RecordStored(SegmentManifest previous, SegmentManifest stored)
    {
        var hasWrites = stored.File.Keys > 0;
        // Treat the log as active if a range had no timestamp in the previous segment, because a recovery window can
        // begin only after a segment in which every range has one.
        if (hasWrites || stored.HasUsers || _isRequested || previous.Until == 0
            || !KeyspaceSet.AreEqual(stored.Definitions, LogLayout.After(previous).Keyspaces))
            _wantedRecoveryPoint = Math.Max(_wantedRecoveryPoint,
                stored.Latest + (hasWrites ? SecondsAfterWrites : 1));
        (_isRequested, _lastStored) = (false, time.GetTimestamp());
    }
}
