using KvStore.Node.Calls;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Transactions;

/// <summary>
/// Makes reads wait for the write locks on their keys. The transaction that holds such a lock may have been
/// acknowledged although its writes have not reached this group. A read waits only for the locks that existed when it
/// checked, so later transactions cannot starve it.
/// </summary>
internal sealed class BlockedReads
{
    private readonly GroupCalls _calls;
    private readonly ITimeSource _time;
    private readonly TransactionCounts _counts;
    private readonly ParticipantWaiters<BlockedRead> _parts;
    private readonly LinkedList<BlockedRead> _reads = [];

    public BlockedReads(GroupCalls calls, ITimeSource time, TransactionCounts counts)
    {
        (_calls, _time, _counts) = (calls, time, counts);
        _parts = new ParticipantWaiters<BlockedRead>(calls, Closed);
    }

    public bool IsEmpty => _reads.Count == 0;

    /// <summary>
    /// Returns the waiter that the read must await, or null if none of its keys is locked. Thread-safe.
    /// </summary>
    public ReadWaiter? Find(PreparedTransactionSet open, RangeDescriptor range, AwaitedKeys awaited)
    {
        List<(PreparedTransaction Part, KeySpan Keys)>? locks = null;
        foreach (var keys in awaited.Keys)
        {
            if (keys.End is null)
            {
                if (open.FindWriter(range.Keyspace, keys.Key.Span) is { } writer) (locks ??= []).Add((writer, keys));
                continue;
            }
            foreach (var writer in FindWriters(open, range, keys) ?? [])
                (locks ??= []).Add((writer, keys));
        }
        if (locks is null) return null;
        var now = _time.Now;
        var read = new BlockedRead(locks, now, now + awaited.TimeLimit);
        var (holder, first) = locks[0];
        read.Waiter.Conflict = first.End is { } end
            ? LockConflict.Of(holder, new KeyBounds(first.Key, end)) : LockConflict.Of(holder, first.Key);
        _calls.Post(() => Add(read));
        return read.Waiter;
    }

    /// <summary>
    /// Returns the prepared transactions that hold write locks in an interval of the range, or null if there is none.
    /// Locks in the group's other ranges of the same keyspace are ignored.
    /// </summary>
    public static List<PreparedTransaction>? FindWriters(PreparedTransactionSet open, RangeDescriptor range,
        KeySpan interval)
    {
        var keys = new KeyBounds(interval.Key, interval.End!.Value).Within(range.Keys);
        return keys.IsEmpty ? null : open.FindWriters(range.Keyspace, keys.Start.Span, keys.End.Span);
    }

    /// <summary>Fails the reads whose timeout has expired.</summary>
    public void Expire(MonotonicTime now)
    {
        foreach (var read in _reads.Where(read => read.Deadline <= now).ToList())
        {
            var held = read.Locks.FindAll(each => !each.Part.IsReleased);
            End(read, held.Count == 0 ? null : StillLocked(held));
        }
    }

    public void Abandon(NodeError error)
    {
        while (_reads.First is { Value: var read }) End(read, error with { OutcomeUnknown = false });
    }

    private void Add(BlockedRead read)
    {
        read.Place = _reads.AddLast(read);
        AwaitNext(read);
    }

    private void AwaitNext(BlockedRead read)
    {
        while (read.Released < read.Locks.Count && read.Locks[read.Released].Part.IsReleased) read.Released++;
        if (read.Released == read.Locks.Count) End(read, null);
        else _parts.Add(read.Locks[read.Released].Part, read);
    }

    private void Closed(PreparedTransaction part, List<BlockedRead> reads)
    {
        foreach (var read in reads)
        {
            if (part.IsReleased) AwaitNext(read);
            else End(read, Retryable("the replica stopped or switched to a snapshot while a key was locked"));
        }
    }

    private void End(BlockedRead read, NodeError? error)
    {
        _reads.Remove(read.Place!);
        if (read.Released < read.Locks.Count) _parts.Remove(read.Locks[read.Released].Part, read);
        _counts.ReadWaits.Add(_time.Now - read.Began);
        if (error is null) read.Waiter.Complete();
        else read.Waiter.Fail(error);
    }

    private static NodeError StillLocked(List<(PreparedTransaction Part, KeySpan Keys)> held) =>
        Retryable($"a key is locked by a transaction whose coordinator, group {held[0].Part.Id.Coordinator}, has not "
            + "reported its outcome yet; try again") with
        {
            LockedKeys = held.ConvertAll(each => each.Keys),
        };

    private static NodeError Retryable(string message) =>
        new(NodeErrorCode.Unavailable, message) { RetryAfter = TimeSpan.FromMilliseconds(10) };

    private sealed class BlockedRead(List<(PreparedTransaction Part, KeySpan Keys)> locks, MonotonicTime began,
        MonotonicTime deadline)
    {
        public List<(PreparedTransaction Part, KeySpan Keys)> Locks => locks;

        public MonotonicTime Began => began;

        public MonotonicTime Deadline => deadline;

        public ReadWaiter Waiter { get; } = new();

        /// <summary>The number of <see cref="Locks"/>, counted from the first, that are known to be released.</summary>
        public int Released { get; set; }

        public LinkedListNode<BlockedRead>? Place { get; set; }
    }
}
