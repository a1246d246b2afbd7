using System.Text;
using KvStore.Client;

namespace KvStore.Fuzzing.Targets;

/// <summary>
/// Tuple keys. An input is parsed as a key. Its bytes also supply two values of every type, whose keys must parse to
/// the same values and must sort like them.
/// </summary>
internal sealed class TupleTarget : FuzzTarget
{
    private const int ValueBytes = 16;

    public override IEnumerable<byte[]> Seeds => new[]
    {
        KvKey.Of("users", "a b#%é", 42, -1_000, ulong.MaxValue, true),
        KvKey.Of("n", -12.75m, decimal.MaxValue, decimal.MinValue + 1, 0.5, new byte[] { 0, 0xFF }),
        KvKey.Of("t", DateTimeOffset.UnixEpoch, DateOnly.MaxValue, Guid.AllBitsSet),
    }.Select(key => key.Bytes.ToArray());

    public override string[] Words => ["#", "%00", "%ED%A0%80", "s:", "n:", "i:", ".", new string('9', 28)];

    public override bool Run(byte[] input)
    {
        byte[] padded = [.. input, .. new byte[2 * ValueBytes]];
        byte[][] pair = [padded[..ValueBytes], padded[ValueBytes..(2 * ValueBytes)]];
        Check(bytes => BitConverter.ToInt64(bytes) >> bytes[8], value => value, part => part.AsInt64());
        Check(bytes => BitConverter.ToUInt64(bytes) >> bytes[8], value => value, part => part.AsUInt64());
        Check(bytes => BitConverter.ToDouble(bytes) is var number && double.IsNaN(number) ? 0 : number,
            value => value, part => part.AsDouble());
        Check(bytes => new decimal(BitConverter.ToInt32(bytes), BitConverter.ToInt32(bytes, 4),
                BitConverter.ToInt32(bytes, 8), isNegative: bytes[12] % 2 == 1, scale: (byte)(bytes[13] % 29)),
            value => value, part => part.AsDecimal());
        Check(bytes => new Guid(bytes), value => value, part => part.AsGuid());
        Check(bytes =>
            new DateTimeOffset((long)(BitConverter.ToUInt64(bytes) % (ulong)DateTime.MaxValue.Ticks), default),
            value => value, part => part.AsTime());
        // Texts sort like their UTF-8, and so like its hexadecimal digits.
        Check(bytes => Convert.ToHexString(Bytes(Encoding.UTF8.GetString(bytes, 1, bytes[0] % ValueBytes))),
            hex => Encoding.UTF8.GetString(Convert.FromHexString(hex)),
            part => Convert.ToHexString(Bytes(part.AsString())));

        if (!KvKey.TryParse(input, out var key)) return false;
        Assert.Equal(input, key.Bytes.ToArray());
        return true;

        void Check<T>(Func<byte[], T> make, Func<T, KvKeyPart> convert, Func<KvKeyPart, T> read)
            where T : IComparable<T>
        {
            var values = Array.ConvertAll(pair, bytes => make(bytes));
            var keys = Array.ConvertAll(values, value => KvKey.Of("k", convert(value)));
            Assert.Equal(values, keys.Select(each => read(KvKey.Parse(each.Bytes)[1])), EqualityComparer<T>.Default);
            Assert.Equal(Math.Sign(values[0].CompareTo(values[1])), Math.Sign(keys[0].CompareTo(keys[1])));
        }
    }
}
