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
/// frees them. Thread-safe.
/// </summary>
internal sealed class LargeDeletions
{
    /// <summary>The limit of a node that has enough memory for any transaction.</summary>
    public const int NoLimit = 0;

    /// <summary>The size of the pieces in which the SDK deletes a large interval.</summary>
    private const int PieceKeys = 50_000;
    /// <summary>Even a node without free memory deletes this many keys in each window.</summary>
    private const int KeysMin = 1000;
    private const int BytesPerKey = 256;
    /// <summary>Within this time, the voters have applied a deletion and reported its effect.</summary>
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private MonotonicTime _windowEnd;
    private long _admitted;

    /// <summary>Returns how many keys a node with this much free memory can delete at once.</summary>
    public static int KeysFor(long freeBytes) =>
        freeBytes / BytesPerKey is < TransactionLimits.KeysVisitedMax and var keys
            ? (int)Math.Max(keys, KeysMin) : NoLimit;

    public static int Lower(int limit, int other) =>
        limit == NoLimit || (other != NoLimit && other < limit) ? other : limit;

    /// <summary>Whether deletions in the range may be refused.</summary>
    public static bool AreLimited(GroupReplica replica, OwnedRange owned) =>
        replica.GroupMemoryLevel > MemoryLevel.Normal
        || (replica.DeletableKeys is not NoLimit and var limit && owned.Store.Keys > limit);

    /// <summary>Returns why the commands must not be proposed now, or null. It may read index pages.</summary>
    public NodeError? Admit(GroupReplica replica, OwnedRange owned, in ValidatedCommands commands, ITimeSource time)
    {
        if (!AreLimited(replica, owned)) return null;
        var level = replica.GroupMemoryLevel;
        long keys = level >= MemoryLevel.NearlyFull && !commands.StoresValues ? commands.Count : 0;
        try
        {
            if (!commands.OnlyStore)
                keys = Math.Max(keys, RangeCommands.Parser.ParseFrom(commands.Bytes.Span).Commands
                    .Sum(command => command.Transaction is { } transaction ? Count(transaction, owned) : 0));
        }
        catch (Exception failure) when (ReadPath.Translate(replica, failure) is { } error)
        {
            return error;
        }
        if (keys == 0) return null;
        // The followers' indexes have about as much spare memory as the leader's.
        var room = (replica.DeletableKeys is not NoLimit and var limit ? limit : TransactionLimits.KeysVisitedMax)
            + owned.Store.SpareIndexBytes / BytesPerKey;
        if (keys <= room && (level == MemoryLevel.Normal || TryTake(keys, room, time.Now))) return null;
        // A batch is always retried, and the server then proposes each of its commands alone.
        var isFinal = commands.Count == 1 && keys > Math.Max(room, PieceKeys);
        return new NodeError(isFinal ? NodeErrorCode.InvalidArgument : NodeErrorCode.ResourceExhausted,
            $"a node of group {replica.Group} has too little memory to delete {keys} more keys now; "
            + (keys > room ? $"delete at most {room} at once" : "try again later") + ", or raise its memory limit")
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

    private static long Count(Transaction transaction, OwnedRange owned) => Math.Max(
        transaction.Success.Sum(operation => Count(operation, owned)),
        transaction.Failure.Sum(operation => Count(operation, owned)));

    private static long Count(TransactionOperation operation, OwnedRange owned)
    {
        if (operation.Transaction is { } nested) return Count(nested, owned);
        if (operation.Delete is not { HasEnd: true } delete) return operation.Delete is null ? 0 : 1;
        var keys = new KeyBounds(delete.Key.Memory, delete.End.Memory).Within(owned.Descriptor.Keys);
        using var snapshot = owned.Store.Snapshot();
        return owned.Store.Count(snapshot, keys.Start.Span, keys.End.Span);
    }
}
