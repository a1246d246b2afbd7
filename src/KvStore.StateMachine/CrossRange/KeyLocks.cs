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
        List<AccessedKeys> uses = [];
        foreach (var transaction in transactions) uses.AddRange(AccessedKeys.AllOf(transaction));
        for (var i = 0; i < changes?.Entries.Count; i++) uses.Add(new(changes.Entries[i].Key, End: null, Writes: true));
        var (all, writes) = (SetOf(uses), uses.FindAll(use => use.Writes));
        return new KeyLocks(keyspace, all, writes.Count == uses.Count ? all : SetOf(writes));
    }

    private static KeyIntervalSet SetOf(List<AccessedKeys> uses)
    {
        var set = new KeyIntervalSet.Builder();
        foreach (var use in uses)
        {
            if (use.End is null) set.Add(use.Key.Span);
            else set.Add(use.Key.Memory, use.End.Memory);
        }
        return set.Build();
    }
}
