using KvStore.Bench.Data;
using KvStore.Client;

namespace KvStore.Bench.Suite.Overload;

/// <summary>The kind and size of the calls, and the number of clients that make them.</summary>
internal sealed class LoadShape
{
    /// <summary>A batch of 64 such values stays below the size limit of a batch.</summary>
    private const int ValueBytesMax = 4000;
    private const int ValueBytesMin = 16, ValuePoolBytes = 256 << 10;

    private readonly KvBytes[] _keys;
    private readonly byte[] _values = RandomValues.Create(ValuePoolBytes + ValueBytesMax);
    private readonly double _getShare;

    /// <param name="seed">0 selects puts of 100 bytes from one client.</param>
    public LoadShape(int seed, int keys)
    {
        var valueBytes = 100;
        if (seed != 0)
        {
            var random = new Random(seed);
            _getShare = random.Next(5) / 4.0;
            valueBytes = (int)(ValueBytesMin * Math.Pow((double)ValueBytesMax / ValueBytesMin, random.NextDouble()));
            Clients = 1 << random.Next(6);
            CallerFactor = Math.Pow(2, random.Next(-1, 2));
        }

        Records = new RecordSet(valueBytes, RecordSet.FourRanges);
        _keys = [.. Enumerable.Range(0, keys).Select(Records.KeyOf)];
    }

    public RecordSet Records { get; }

    public IReadOnlyList<KvBytes> Keys => _keys;

    /// <summary>The number of SDK clients, or of HTTP/2 connections per node.</summary>
    public int Clients { get; } = 1;

    /// <summary>Multiplies <see cref="OverloadApi.Callers"/>.</summary>
    public double CallerFactor { get; } = 1;

    public bool DrawsGet() => Random.Shared.NextDouble() < _getShare;

    public KvBytes AnyKey() => _keys[Random.Shared.Next(_keys.Length)];

    public ReadOnlyMemory<byte> AnyValue() => _values.AsMemory(Random.Shared.Next(ValuePoolBytes), Records.ValueBytes);

    public override string ToString() => $"{100 * (1 - _getShare):N0}% puts and {100 * _getShare:N0}% gets of "
        + $"{Records.ValueBytes:N0} bytes on {_keys.Length:N0} keys; SDK clients, or gRPC connections per node: "
        + $"{Clients}.";
}
