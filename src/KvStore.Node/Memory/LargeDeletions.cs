using KvStore.Node.Reads;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.Node.Memory;

/// <summary>
/// Admits, on a leader, only the deletions that every voter of one group has memory for. A deleted key and its
/// tombstone stay in memory until they are compacted, and one small entry deletes keys much faster than a replica
/// frees them. A long paged key counts as several keys. Thread-safe.
/// </summary>
internal sealed class LargeDeletions
{
    /// <summary>The limit of a node that reports none.</summary>
    public const int NoLimit = 0;

    /// <summary>The size of the pieces in which the SDK deletes a large interval.</summary>
    private const int PieceKeys = 50_000;
    /// <summary>Even a node without free memory deletes this many keys in each window.</summary>
    private const int KeysMin = 1000;
    private const int BytesPerKey = DeletionMemory.BytesPerKey;
    /// <summary>Within this time, the voters have applied a deletion and reported its effect.</summary>
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private MonotonicTime _windowEnd;
    private long _admitted;
    /// <summary>Set from the refusal of a batch until an interval deletion arrives alone.</summary>
    private volatile bool _hasRefusedBatch;

    /// <summary>Returns how many keys a node with this much free memory can delete at once.</summary>
    public static int KeysFor(long freeBytes) =>
        freeBytes / BytesPerKey is < int.MaxValue and var keys ? (int)Math.Max(keys, KeysMin) : NoLimit;

    public static int Lower(int limit, int other) =>
        limit == NoLimit || (other != NoLimit && other < limit) ? other : limit;

    /// <summary>Whether deletions must be proposed alone, so that their refusal affects no other command.</summary>
    public static bool AreLimited(GroupReplica replica) =>
        replica.GroupMemoryLevel > MemoryLevel.Normal || replica.Deletions._hasRefusedBatch;

    /// <summary>Returns why the commands must not be proposed now, or null. It may read index pages.</summary>
    public NodeError? Admit(GroupReplica replica, OwnedRange owned, in ValidatedCommands commands, ITimeSource time)
    {
        var (level, limit) = (replica.GroupMemoryLevel, replica.DeletableKeys);
        if (commands is { DeletesIntervals: true, Count: 1 }) _hasRefusedBatch = false;
        if (level == MemoryLevel.Normal
            && (!commands.DeletesIntervals || limit == NoLimit || CountMax(owned, commands.Count) <= limit))
            return null;
        // The followers' indexes have about as much spare memory as the leader's.
        var room = (limit == NoLimit ? TransactionLimits.EtcdKeysVisitedMax : limit)
            + owned.Store.SpareIndexBytes / BytesPerKey;
        var finalAbove = Math.Max(room, PieceKeys);
        long keys = level >= MemoryLevel.NearlyFull && !commands.StoresValues ? commands.Count : 0;
        try
        {
            if (!commands.OnlyStore)
                keys = Math.Max(keys, RangeCommands.Parser.ParseFrom(commands.Bytes.Span).Commands
                    .Sum(command => command.Transaction is { } each ? Count(each, owned, finalAbove) : 0));
        }
        catch (Exception failure) when (ReadPath.Translate(replica, failure) is { } error)
        {
            return error;
        }
        if (keys == 0) return null;
        if (keys <= room && (level == MemoryLevel.Normal || TryTake(keys, room, time.Now))) return null;
        // A batch is always retried, and the server then proposes each of its commands alone.
        if (commands.Count > 1) _hasRefusedBatch = true;
        var isFinal = commands.Count == 1 && keys > finalAbove;
        var remedy = keys <= room ? "try again later"
            : $"delete at most {room} keys at once (fewer if they exceed {DeletionMemory.ShortKeyBytes} bytes)";
        return new NodeError(isFinal ? NodeErrorCode.InvalidArgument : NodeErrorCode.ResourceExhausted,
            $"a node of group {replica.Group} has too little memory for this deletion now; {remedy}, or raise its "
            + "memory limit")
        {
            Reason = NodeErrorReason.MemoryFull, RetryAfter = isFinal ? default : Window / 4,
        };
    }

    private bool TryTake(long keys, long room, MonotonicTime now)
    {
        lock (_lock)
        {
            if (now >= _windowEnd) (_windowEnd, _admitted) = (now + Window, 0);
            if (_admitted >= PieceKeys || _admitted + keys > room) return false;
            _admitted += keys;
            return true;
        }
    }

    /// <summary>An upper bound of the count, which spares most deletions a pass over their keys.</summary>
    private static long CountMax(OwnedRange owned, long commands)
    {
        var visited = owned.Descriptor.IsEtcd ? TransactionLimits.EtcdKeysVisitedMax : TransactionLimits.KeysVisitedMax;
        return Math.Min(owned.Store.Keys, commands * visited) * DeletionMemory.BytesPerKeyMax(owned.Store)
            / BytesPerKey;
    }

    private static long Count(Transaction transaction, OwnedRange owned, long keysMax) => Math.Max(
        transaction.Success.Sum(operation => Count(operation, owned, keysMax)),
        transaction.Failure.Sum(operation => Count(operation, owned, keysMax)));

    /// <summary>The count of an interval stops soon after it exceeds <paramref name="keysMax"/>.</summary>
    private static long Count(TransactionOperation operation, OwnedRange owned, long keysMax)
    {
        if (operation.Transaction is { } nested) return Count(nested, owned, keysMax);
        if (operation.Delete is not { HasEnd: true } delete) return operation.Delete is null ? 0 : 1;
        var keys = new KeyBounds(delete.Key.Memory, delete.End.Memory).Within(owned.Descriptor.Keys);
        return DeletionMemory.Of(owned.Store, keys, (keysMax + 1) * BytesPerKey) / BytesPerKey;
    }
}
