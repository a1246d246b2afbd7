namespace KvStore.Client.Internal.Transport;

/// <summary>How a write passes a full <see cref="SendWindow"/>.</summary>
internal enum SendPriority
{
    /// <summary>The write waits in order of arrival.</summary>
    Ordinary,
    /// <summary>The write finishes a transaction or a job, and takes the next free place.</summary>
    Commit,
    /// <summary>The commit has a reservation or a turn. It never waits, as the window may be waiting for it.</summary>
    BlockingCommit,
}
