namespace KvStore.Client;

/// <summary>
/// A read-only view of one state of a keyspace, across any number of ranges. It includes every write that was
/// acknowledged before <see cref="KvKeyspace.SnapshotAsync"/> was called, and all or none of the writes of each
/// transaction. Thread-safe.
/// </summary>
/// <remarks>
/// A snapshot holds no resources in the cluster, so it needs no disposal. It can be read until the history of a range
/// is compacted beyond it, after which reads of that range throw <see cref="KvCompactedException"/>. A read outside the
/// intervals of the snapshot throws <see cref="KvInvalidArgumentException"/>.
/// </remarks>
public interface IKvSnapshot : IKvReader
{
    /// <summary>
    /// The position of the snapshot. A watch with this token in <see cref="KvWatchOptions.ResumeFrom"/> delivers
    /// exactly the changes that the snapshot does not include.
    /// </summary>
    KvResumeToken ResumeToken { get; }

    /// <summary>Returns the revision of a key's range in this snapshot, or 0 if the range was never written.</summary>
    /// <exception cref="KvInvalidArgumentException">The key is outside the intervals of the snapshot.</exception>
    ulong RevisionOf(KvBytes key);
}
