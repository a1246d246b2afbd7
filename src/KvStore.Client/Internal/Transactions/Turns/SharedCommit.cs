using Google.Protobuf;

namespace KvStore.Client.Internal.Transactions.Turns;

/// <summary>
/// A batch of attempts, called members, that have run one after another and commit as one transaction.
/// </summary>
/// <remarks>
/// The commit has the conditions of all members and the net effect of their writes. No member has read a key from the
/// cluster that an earlier member writes. If the conditions hold, every member has therefore seen the stored state plus
/// the writes of its predecessors, as if the members had run in order at the moment of the commit. That moment lies
/// within the call of each member, because no call returns before the commit.
/// </remarks>
/// <param name="first">The queue entry of the first attempt, whose fence and timeout apply to the whole commit.</param>
internal sealed class SharedCommit(Turn first)
{
    public const int MembersMax = 256;

    /// <summary>The size in bytes at which the commit stops admitting members.</summary>
    private const int BytesEnough = 256 << 10;

    /// <summary>
    /// Guards the reads and writes. A transaction that the queue has stopped waiting for may still be reading them
    /// while the queue adds the next member.
    /// </summary>
    private readonly Lock _gate = new();
    private readonly List<FinishedAttempt> _members = [];
    private long _bytes;

    public IReadOnlyList<FinishedAttempt> Members => _members;

    public ByteString Reservation { get; init; } = ByteString.Empty;

    /// <summary>
    /// If the first attempt has reserved its keys, the only attempts that may join it. Others could make it conflict
    /// again, because they may have read keys before the reservation or use keys outside it.
    /// </summary>
    public HashSet<Turn>? Covered { get; init; }

    public ReadSet Reads { get; } = new(first.Run.Keyspace.Client.Dispatcher.Topology.Current.ClusterId);

    public WriteBuffer Writes { get; } = new();

    /// <summary>
    /// The fence of the commit. It is null if all bodies have thrown, because their reads are validated without a
    /// fence.
    /// </summary>
    public KvFence? Fence => _members.Exists(member => member.Writes is not null) ? first.Run.Options.Fence : null;

    /// <summary>
    /// Whether an attempt can probably join this commit. <see cref="TryAdd"/> makes the final decision after the body
    /// has run.
    /// </summary>
    public bool Admits(Turn turn)
    {
        if (turn.Run.Options.Fence != first.Run.Options.Fence || turn.Run.Timeout != first.Run.Timeout) return false;
        if (Covered?.Contains(turn) == false) return false;
        if (_members.Count == 0) return true;
        if (_members.Count == MembersMax || _bytes >= BytesEnough || !Writes.Updates.IsEmpty
            || _members[0].Turn.Need == CommitRequirement.OwnCommit)
            return false;
        return turn.Need switch
        {
            CommitRequirement.Nothing => true,
            CommitRequirement.Value => !Writes.TryFind(turn.Key, out var put) || put is not { IsAddition: true },
            CommitRequirement.Entry => !Writes.TryFind(turn.Key, out _),
            _ => false,
        };
    }

    /// <summary>Whether the commit both reads and writes a key.</summary>
    public bool Updates(KvBytes key) => Reads.Keys.Contains(key) && Writes.Changes(key);

    /// <summary>Looks for a key among the reads and writes of the members. Thread-safe.</summary>
    /// <param name="key">The key.</param>
    /// <param name="scope">What the reader can see of the entry.</param>
    /// <param name="entry">The entry, or null if the key does not exist.</param>
    /// <param name="isStored">Whether the entry was read from the cluster, and not written by a member.</param>
    public bool TryRead(KvBytes key, ReadScope scope, out KvEntry? entry, out bool isStored)
    {
        lock (_gate)
        {
            isStored = !Writes.TryFind(key, out var put);
            if (isStored) return Reads.TryFind(key, out entry);
            entry = put?.Entry;
            return scope == ReadScope.Value && put is not { IsAddition: true };
        }
    }

    /// <summary>
    /// Adds an attempt. Returns false and changes nothing if the attempt is incompatible with the earlier members.
    /// </summary>
    public bool TryAdd(FinishedAttempt finished)
    {
        var reads = finished.Attempt.Reads;
        lock (_gate)
        {
            if (!Writes.Updates.IsEmpty || reads.Overlaps(Writes) || reads.Contradicts(Reads)) return false;
            if (finished.Writes is { } writes && !Writes.TryAppend(writes)) return false;
            _bytes += Reads.Add(reads) + (finished.Writes?.Bytes ?? 0);
            _members.Add(finished);
            return true;
        }
    }
}
