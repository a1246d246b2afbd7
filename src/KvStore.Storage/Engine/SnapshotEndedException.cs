namespace KvStore.Storage.Engine;

/// <summary>
/// The snapshot no longer pins its history, because it exceeded its time limit or its range was split or dropped. The
/// caller must take a new snapshot.
/// </summary>
public sealed class SnapshotEndedException(Revision revision)
    : Exception($"the snapshot at revision {revision} has been released");
