using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;

namespace KvStore.Server.Telemetry.Sampling;

/// <summary>
/// Finds the distinct keys in the bytes of a validated transaction. If there are more keys than slots, it keeps a
/// random subset. An interval counts as its first key.
/// </summary>
internal ref struct TransactionKeys
{
    private const uint Bytes = WireReader.LengthDelimited;
    private const uint CompareTag = 2 << 3 | Bytes, SuccessTag = 3 << 3 | Bytes, FailureTag = 4 << 3 | Bytes;
    private const uint NestedTag = 4 << 3 | Bytes, KeyTag = 1 << 3 | Bytes;

    private readonly ReadOnlySpan<byte> _transaction;
    private readonly Span<KeyUsage> _uses;

    /// <summary>A key, and the size of the conditions and operations that name it.</summary>
    public record struct KeyUsage(int Start, int Length, int Bytes);

    public TransactionKeys(ReadOnlySpan<byte> transaction, Span<KeyUsage> places)
    {
        _transaction = transaction;
        _uses = places;
        Read(transaction);
    }

    /// <summary>The number of distinct keys. A key that is repeated after it was dropped counts again.</summary>
    public int Count { get; private set; }

    public readonly ReadOnlySpan<KeyUsage> Kept => _uses[..Math.Min(Count, _uses.Length)];

    /// <summary>Returns the key of the first condition or operation in the bytes.</summary>
    public static ReadOnlySpan<byte> FirstOf(ReadOnlySpan<byte> transaction)
    {
        var reader = new WireReader(transaction);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == CompareTag) return KeyIn(reader.ReadBytes());
            if (tag is not (SuccessTag or FailureTag))
            {
                reader.Skip(tag);
                continue;
            }
            var body = BodyOf(reader.ReadBytes(), out var isNested);
            return isNested ? FirstOf(body) : KeyIn(body);
        }
        return default;
    }

    public readonly ReadOnlySpan<byte> KeyOf(KeyUsage use) => _transaction.Slice(use.Start, use.Length);

    private static ReadOnlySpan<byte> BodyOf(ReadOnlySpan<byte> operation, out bool isNested)
    {
        var reader = new WireReader(operation);
        var hasBody = reader.TryReadTag(out var tag);
        isNested = tag == NestedTag;
        return hasBody ? reader.ReadBytes() : default;
    }

    private static ReadOnlySpan<byte> KeyIn(ReadOnlySpan<byte> message)
    {
        var keys = new RepeatedFieldEnumerator(message, KeyTag);
        return keys.MoveNext() ? keys.Current : default;
    }

    private void Read(ReadOnlySpan<byte> transaction)
    {
        var reader = new WireReader(transaction);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == CompareTag) Add(reader.ReadBytes());
            else if (tag is SuccessTag or FailureTag)
            {
                var body = BodyOf(reader.ReadBytes(), out var isNested);
                if (isNested) Read(body);
                else Add(body);
            }
            else reader.Skip(tag);
        }
    }

    private void Add(ReadOnlySpan<byte> message)
    {
        var key = KeyIn(message);
        foreach (ref var use in _uses[..Kept.Length])
        {
            if (!key.SequenceEqual(KeyOf(use))) continue;
            use.Bytes += message.Length;
            return;
        }
        var place = Count < _uses.Length ? Count : Ambient.Random.Next(Count + 1);
        Count++;
        if (place < _uses.Length)
            _uses[place] = new KeyUsage(_transaction.Overlaps(key, out var start)
                ? start : 0, key.Length, message.Length);
    }
}
