namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Extends the deadlines of a bulk load's operations by the time that they wait behind earlier operations. A node with
/// a low rate limit reads the stream slowly, so that time can exceed any timeout. Time is added only when the node
/// answers, so operations still expire if it is unresponsive. Thread-safe, but an operation has one owner at a time.
/// </summary>
internal sealed class BulkQueueTime
{
    private long _totalTicks, _answeredSentAt;

    public void Enqueued(Operation operation) => operation.QueueTicks = Volatile.Read(ref _totalTicks);

    /// <summary>Records that the node has read the request that contained this operation.</summary>
    public void Answered(Operation operation) =>
        Volatile.Write(ref _answeredSentAt, Math.Max(_answeredSentAt, operation.SentAt));

    /// <summary>Records how long the node took to send its latest response.</summary>
    public void Add(long ticks) => Interlocked.Add(ref _totalTicks, ticks);

    public void ExtendUnsent(Operation operation)
    {
        var total = Volatile.Read(ref _totalTicks);
        operation.Deadline += total - operation.QueueTicks;
        operation.QueueTicks = total;
    }

    /// <summary>Extends the deadline unless the node has already answered a later request.</summary>
    public void ExtendSent(Operation operation)
    {
        if (operation.SentAt >= Volatile.Read(ref _answeredSentAt)) ExtendUnsent(operation);
    }
}
