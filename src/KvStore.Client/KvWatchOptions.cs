namespace KvStore.Client;

/// <summary>Options of a watch.</summary>
public sealed class KvWatchOptions
{
    /// <summary>
    /// The first revision to deliver. The default of 0 delivers the writes that follow the establishment of the watch.
    /// Each range counts its own revisions, so any other value requires an interval that always stays in one range. In
    /// a keyspace that may be split at any key, the interval must be a single key. Under a spread prefix, it must lie
    /// within one colocation unit, such as <c>user/17/</c>. This option cannot be combined with
    /// <see cref="ResumeFrom"/>.
    /// </summary>
    public ulong FromRevision { get; set; }

    /// <summary>
    /// Whether the watch may start at a revision that the range has not reached. The watch then delivers no earlier
    /// events, and until then its bookmarks report <see cref="FromRevision"/> minus 1.
    /// </summary>
    public bool AllowFutureRevision { get; set; }

    /// <summary>
    /// Resumes after the batch that supplied the token. The interval must be the same as that of the original watch, or
    /// a part of it.
    /// </summary>
    public KvResumeToken? ResumeFrom { get; set; }

    /// <summary>The kinds of events to deliver. By default, all are delivered.</summary>
    public KvWatchKinds Kinds { get; set; } = KvWatchKinds.All;

    /// <summary>Whether events include the key's previous entry. By default they do not.</summary>
    public KvWatchPrevious Previous { get; set; }

    /// <summary>
    /// Whether the watch delivers bookmarks, which are empty batches that report its progress. By default it does not.
    /// </summary>
    public KvWatchBookmarks Bookmarks { get; set; }

    /// <summary>
    /// The size of the client's event buffer in bytes, which can be exceeded by one batch. It must be at least 1, and
    /// the default is 4 MiB. When the buffer is full, the watch pauses, and later catches up from the nodes' history.
    /// </summary>
    public int BufferBytes { get; set; } = 4 << 20;

    /// <summary>
    /// How long an established watch tries to reconnect to a range before it fails, or null to try indefinitely.
    /// </summary>
    internal TimeSpan? OutageMax { get; init; }

    internal KvWatchOptions Checked()
    {
        if (FromRevision != 0 && ResumeFrom is not null)
            throw new KvInvalidArgumentException(
                $"{nameof(FromRevision)} and {nameof(ResumeFrom)} cannot be used together.");
        if (BufferBytes < 1)
            throw new KvInvalidArgumentException($"{nameof(BufferBytes)} is {BufferBytes}; it must be at least 1.");
        if ((Kinds & KvWatchKinds.All) == 0)
            throw new KvInvalidArgumentException($"{nameof(Kinds)} must include Puts, Deletes or both.");
        return (KvWatchOptions)MemberwiseClone();
    }
}

/// <summary>The kinds of events that a watch delivers.</summary>
[Flags]
public enum KvWatchKinds
{
    /// <summary>No events. A watch rejects this value.</summary>
    None = 0,
    /// <summary>Events for keys that were written.</summary>
    Puts = 1,
    /// <summary>Events for keys that were deleted.</summary>
    Deletes = 2,
    /// <summary>Events for both puts and deletes.</summary>
    All = Puts | Deletes,
}

/// <summary>Whether the events of a watch include the key's previous entry.</summary>
public enum KvWatchPrevious
{
    /// <summary>Events omit the previous entry.</summary>
    Omit,
    /// <summary>Events include the previous entry.</summary>
    Include,
}

/// <summary>Whether a watch delivers bookmarks (progress notifications), which are batches without events.</summary>
public enum KvWatchBookmarks
{
    /// <summary>The watch delivers no bookmarks.</summary>
    Skip,
    /// <summary>
    /// The watch delivers a bookmark for each range as soon as it is established on all ranges, and misses no later
    /// event. It then delivers bookmarks periodically while it is idle, which keeps a stored resume token current. A
    /// bookmark for a revision arrives only after all events up to that revision.
    /// </summary>
    Deliver,
}
