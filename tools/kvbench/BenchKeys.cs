using System.Globalization;
using System.Text;
using KvStore.Bench.Data;

namespace KvStore.Bench;

/// <summary>
/// The keys that all targets use. Their first letters spread them over the four ranges of a new cluster's default
/// keyspace. They are contiguous in memory, so that choosing one at random causes few cache misses.
/// </summary>
internal sealed class BenchKeys
{
    /// <summary>
    /// The size of the pool of random bytes from which values are taken. It is large enough that values seldom repeat
    /// within one compressed frame of the server's log.
    /// </summary>
    private const int ValuePoolBytes = 256 << 10;

    private readonly byte[] _bytes, _values;
    private readonly int _keyBytes, _valueBytes;

    public BenchKeys(BenchOptions options)
    {
        (_keyBytes, _valueBytes) = (options.KeyBytes, options.ValueBytes);
        _values = RandomValues.Create(ValuePoolBytes + _valueBytes);
        _bytes = new byte[options.Keys * (long)_keyBytes];
        for (var i = 0; i < options.Keys; i++)
            Encoding.ASCII.GetBytes(
                "bjpv"[i % 4] + i.ToString(CultureInfo.InvariantCulture).PadLeft(_keyBytes - 1, '0'),
                _bytes.AsSpan(i * _keyBytes));
    }

    public int Count => _bytes.Length / _keyBytes;

    public ReadOnlyMemory<byte> this[int index] => _bytes.AsMemory(index * _keyBytes, _keyBytes);

    public ReadOnlyMemory<byte> ValueOf(int index) =>
        _values.AsMemory((int)((long)index * _valueBytes % ValuePoolBytes), _valueBytes);
}
