using System.Buffers;
using System.Buffers.Binary;
using KvStore.Client;

namespace KvStore.Caching.Internal;

/// <summary>
/// The stored form of a cache entry: a format byte, the absolute expiration in UTC ticks, the sliding expiration in
/// ticks, and the payload. Both numbers are little-endian 64-bit integers, and 0 means none.
/// </summary>
internal readonly record struct StoredEntry(Expiration Expiration, ReadOnlyMemory<byte> Payload)
{
    private const byte Format = 1;
    private const int AbsoluteOffset = 1, SlidingOffset = 9, PayloadOffset = 17;

    public static byte[] Encode(Expiration expiration, ReadOnlySequence<byte> payload)
    {
        var value = new byte[PayloadOffset + payload.Length];
        value[0] = Format;
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan(AbsoluteOffset), expiration.Absolute?.UtcTicks ?? 0);
        BinaryPrimitives.WriteInt64LittleEndian(value.AsSpan(SlidingOffset), expiration.Sliding?.Ticks ?? 0);
        payload.CopyTo(value.AsSpan(PayloadOffset));
        return value;
    }

    /// <exception cref="KvPreconditionFailedException">The value is not a cache entry.</exception>
    public static StoredEntry Decode(KvEntry entry)
    {
        var value = entry.Value.Span;
        if (value.Length < PayloadOffset || value[0] != Format) throw NotAnEntry(entry);
        var absolute = BinaryPrimitives.ReadInt64LittleEndian(value[AbsoluteOffset..]);
        var sliding = BinaryPrimitives.ReadInt64LittleEndian(value[SlidingOffset..]);
        if (absolute < 0 || absolute > DateTimeOffset.MaxValue.UtcTicks || sliding < 0) throw NotAnEntry(entry);
        var expiration = new Expiration(absolute == 0 ? null : new DateTimeOffset(absolute, TimeSpan.Zero),
            sliding == 0 ? null : TimeSpan.FromTicks(sliding));
        return new(expiration, entry.Value.Memory[PayloadOffset..]);
    }

    private static KvPreconditionFailedException NotAnEntry(KvEntry entry) =>
        new($"The key '{entry.KeyText}' contains no cache entry. Delete it, or give the cache another prefix.");
}
