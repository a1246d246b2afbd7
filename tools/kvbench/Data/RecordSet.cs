using System.Buffers.Binary;
using System.Buffers.Text;
using KvStore.Client;

namespace KvStore.Bench.Data;

/// <summary>Numbered records with 16-byte keys, whose values are random bytes or JSON documents.</summary>
/// <param name="Letters">The first letters of the keys, which select their ranges in a new cluster.</param>
internal sealed record RecordSet(int ValueBytes, string Letters)
{
    public const string OneRange = "b", FourRanges = "bjpv";
    private const int KeyBytes = 16, KeysPerLoad = 1000, Loaders = 8;

    public bool IsJson { get; private init; }

    public KeyOrder Order { get; init; }

    /// <summary>The size of one key and its value.</summary>
    public int RecordBytes => KeyBytes + ValueBytes;

    public static RecordSet Json(string letters) => new(JsonDocuments.UsualBytes, letters) { IsJson = true };

    public int CountOf(double gigabytes) => Math.Max(1, (int)(gigabytes * 1e9 / RecordBytes));

    /// <summary>Returns a record's key: one character of <c>Letters</c>, followed by 15 hexadecimal digits.</summary>
    public KvBytes KeyOf(int number)
    {
        // Scramble multiplies by an odd constant, which permutes the 60-bit numbers, so no two keys are equal.
        var digits = Order == KeyOrder.Random ? Scramble(number) & (ulong.MaxValue >> 4) : (ulong)number;
        var key = new byte[KeyBytes];
        Utf8Formatter.TryFormat(digits, key, out _, new('x', KeyBytes));
        key[0] = (byte)Letters[number % Letters.Length];
        return key;
    }

    /// <summary>
    /// Checks a value's length. A random value must also begin with the 4-byte tag derived from the record's number.
    /// </summary>
    public bool IsValueOf(int number, ReadOnlySpan<byte> value) =>
        value.Length == ValueBytes && (IsJson || BinaryPrimitives.ReadUInt32LittleEndian(value) == TagOf(number));

    /// <summary>
    /// Writes new values with bulk loads. Each load is sorted, but in random key order its keys are spread over the
    /// whole keyspace, so neighbouring keys still lie far apart in the server's log.
    /// </summary>
    public Task LoadAsync(KvClient client, IEnumerable<int> numbers, CancellationToken cancellationToken) =>
        Parallel.ForEachAsync(numbers.Chunk(KeysPerLoad),
            new ParallelOptions { MaxDegreeOfParallelism = Loaders, CancellationToken = cancellationToken },
            async (chunk, token) =>
            {
                var load = chunk.Distinct().Select(number => new KvLoadEntry(KeyOf(number), NewValue(number))).ToList();
                load.Sort((left, right) => left.Key.Span.SequenceCompareTo(right.Key.Span));
                await client.LoadAsync(load, token);
            });

    private byte[] NewValue(int number)
    {
        if (IsJson) return JsonDocuments.Create(Random.Shared.NextInt64());
        var value = RandomValues.Create(ValueBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(value, TagOf(number));
        return value;
    }

    private static ulong Scramble(int number) => unchecked((ulong)number * 0x9E3779B97F4A7C15);

    private static uint TagOf(int number) => (uint)Scramble(number);
}
