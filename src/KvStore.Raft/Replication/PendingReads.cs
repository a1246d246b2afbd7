namespace KvStore.Raft.Replication;

/// <summary>
/// The reads that wait for the leader to confirm its leadership (Raft dissertation §6.4). They first wait until an
/// entry of the current term is committed. All waiting reads then share the next heartbeat round, and are answered when
/// a quorum has acknowledged that round or a later one.
/// </summary>
internal sealed class PendingReads(int countMax)
{
    private readonly Queue<Batch> _started = new();
    private List<Read> _waiting = [];
    private int _count;

    public bool HasWaiting => _waiting.Count > 0;

    /// <summary>Queues a read. Returns false if too many reads are pending.</summary>
    public bool TryAdd(Read read)
    {
        if (_count >= countMax) return false;
        _waiting.Add(read);
        _count++;
        return true;
    }

    /// <summary>
    /// Assigns the waiting reads to a heartbeat round that starts now. Once acknowledged, the round proves that
    /// <paramref name="index"/> covers everything that was committed before the reads arrived.
    /// </summary>
    public void Start(ulong round, LogIndex index)
    {
        if (_waiting.Count == 0) return;
        _started.Enqueue(new Batch(round, index, _waiting));
        _waiting = [];
    }

    /// <summary>Removes and returns the oldest batch if its round is at most <paramref name="quorumRound"/>.</summary>
    public bool TryTake(ulong quorumRound, out LogIndex index, out IReadOnlyList<Read> reads)
    {
        (index, reads) = (LogIndex.None, []);
        if (_started.Count == 0 || _started.Peek().Round > quorumRound) return false;
        var batch = _started.Dequeue();
        (index, reads) = (batch.Index, batch.Reads);
        _count -= reads.Count;
        return true;
    }

    /// <summary>Removes and returns all unanswered reads. It is called when the leader steps down.</summary>
    public IReadOnlyList<Read> TakeAll()
    {
        List<Read> all = [];
        while (_started.Count > 0) all.AddRange(_started.Dequeue().Reads);
        all.AddRange(_waiting);
        _waiting = [];
        _count = 0;
        return all;
    }

    /// <param name="Asker">The replica that forwarded the read, or the leader itself for a local read.</param>
    public readonly record struct Read(ReplicaId Asker, ulong RequestId);

    private readonly record struct Batch(ulong Round, LogIndex Index, List<Read> Reads);
}
