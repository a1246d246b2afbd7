namespace KvStore.Protocol.Queues;

/// <summary>The keys in which a <see cref="QueueCounter"/> counts.</summary>
internal interface IQueueReader
{
    /// <summary>Reads the first keys in ascending order, without their values.</summary>
    Task<List<QueueEntry>> ListKeysAsync(QueueInterval keys, int limit, CancellationToken cancellationToken);

    Task<long> CountAsync(QueueInterval keys, CancellationToken cancellationToken);

    /// <summary>Counts intervals of one queue. A reader whose counts reach applications uses one snapshot.</summary>
    Task<long[]> CountEachAsync(QueueInterval[] intervals, CancellationToken cancellationToken) =>
        Task.WhenAll(intervals.Select(each => CountAsync(each, cancellationToken)));

    /// <summary>Returns those of a queue's locks that are held, or null if this reader cannot read locks.</summary>
    Task<HashSet<string>?> FindHeldAsync(QueueKeys queue, IReadOnlyList<string> locks,
        CancellationToken cancellationToken);
}
