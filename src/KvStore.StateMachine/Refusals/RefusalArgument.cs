using KvStore.Raft;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Transactions;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Refusals;

/// <summary>An argument of a refusal: a number, a name, a key or another refusal. It is never prose.</summary>
internal readonly struct RefusalArgument
{
    /// <summary>
    /// One byte more than a message shows of a key, so that the message can mark the key as truncated.
    /// </summary>
    public const int ShownKeyBytes = KeyText.ShownMax + 1;

    private RefusalArgument(object value) => Value = value;

    /// <summary>A <c>ulong</c>, a negative <c>long</c>, a string, the bytes of a key, or a refusal.</summary>
    public object Value { get; }

    public static implicit operator RefusalArgument(ulong number) => new(number);
    public static implicit operator RefusalArgument(long number) => number < 0 ? new(number) : new((ulong)number);
    public static implicit operator RefusalArgument(uint number) => (ulong)number;
    public static implicit operator RefusalArgument(int number) => (long)number;
    public static implicit operator RefusalArgument(NodeId id) => id.Value;
    public static implicit operator RefusalArgument(GroupId id) => id.Value;
    public static implicit operator RefusalArgument(ReplicaId id) => id.Value;
    public static implicit operator RefusalArgument(RangeId id) => id.Value;
    public static implicit operator RefusalArgument(KeyspaceId id) => id.Value;
    public static implicit operator RefusalArgument(LeaseId id) => id.Value;
    public static implicit operator RefusalArgument(Revision revision) => revision.Value;
    public static implicit operator RefusalArgument(string? name) => new(name ?? "");
    public static implicit operator RefusalArgument(Refusal inner) => new(inner);

    /// <summary>Converts a key that a caller needs in full.</summary>
    public static RefusalArgument WholeKey(ReadOnlySpan<byte> key) => new(key.ToArray());

    public static RefusalArgument Key(ReadOnlySpan<byte> key, int bytesMax) =>
        WholeKey(key[..Math.Min(key.Length, bytesMax)]);

    /// <summary>Converts a key that only a message shows.</summary>
    public static implicit operator RefusalArgument(ReadOnlySpan<byte> key) => Key(key, ShownKeyBytes);
}
