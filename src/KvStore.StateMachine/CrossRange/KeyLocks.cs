using Google.Protobuf;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// The key locks that a command needs: shared locks for the keys that it reads, and exclusive locks for the keys that
/// it writes. A transaction needs the locks of all its branches. Immutable.
/// </summary>
internal sealed class KeyLocks
{
    private KeyLocks(KeyspaceId keyspace, KeyIntervalSet all, KeyIntervalSet exclusive) =>
        (Keyspace, All, Exclusive) = (keyspace, all, exclusive);

    public KeyspaceId Keyspace { get; }

    /// <summary>The keys that are locked in either mode.</summary>
    public KeyIntervalSet All { get; }

    public KeyIntervalSet Exclusive { get; }

    /// <summary>The lowest locked key. Messages use it to identify a transaction.</summary>
    public ReadOnlyMemory<byte> FirstKey => All.FirstKey;

    public static KeyLocks Of(PreparePart part) => Of(part, ParticipantExecutor.Parse(part));

    public static KeyLocks Of(PreparePart part, IEnumerable<Transaction> shares)
    {
        var locks = Of(new KeyspaceId(part.KeyspaceId), shares, part.IndexChanges);
        // Lock all keys of a reservation exclusively, even those that are only read. If two transactions could reserve
        // the same key in shared mode, they would deadlock when both tried to write it at commit.
        return part.Kind == PartKind.Reservation ? locks.AsExclusive() : locks;
    }

    public static KeyLocks Of(KeyspaceId keyspace, Transaction transaction) => Of(keyspace, [transaction]);

    public static KeyLocks Of(KeyspaceId keyspace, scoped in CommandView command)
    {
        if (command.Kind == CommandKind.Transaction)
            return Of(keyspace, Transaction.Parser.ParseFrom(command.Transaction));
        var builder = new KeyIntervalSet.Builder();
        builder.Add(command.Key);
        var key = builder.Build();
        return new KeyLocks(keyspace, key, key);
    }

    public KeyLocks AsExclusive() => new(Keyspace, All, All);

    public bool ConflictsWith(KeyLocks other) =>
        Keyspace == other.Keyspace && (Exclusive.Overlaps(other.All) || All.Overlaps(other.Exclusive));

    private static KeyLocks Of(KeyspaceId keyspace, IEnumerable<Transaction> transactions,
        IndexChanges? changes = null)
    {
        KeyIntervalSet.Builder all = new(), exclusive = new();
        var entries = changes?.Entries.Select(change => new AccessedKeys(change.Key, End: null, Writes: true)) ?? [];
        foreach (var use in transactions.SelectMany(AccessedKeys.AllOf).Concat(entries))
        {
            Add(all, use.Key, use.End);
            if (use.Writes) Add(exclusive, use.Key, use.End);
        }
        return new KeyLocks(keyspace, all.Build(), exclusive.Build());
    }

    private static void Add(KeyIntervalSet.Builder set, ByteString key, ByteString? end)
    {
        if (end is null) set.Add(key.Span);
        else set.Add(key.Memory, end.Memory);
    }
}
