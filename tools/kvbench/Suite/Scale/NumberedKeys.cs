using System.Buffers.Text;
using System.Globalization;
using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.Scale;

/// <summary>The keys from <c>PREFIX000000000</c> upwards, which sort in the order of their numbers.</summary>
internal sealed record NumberedKeys(string Prefix, int Count)
{
    public const int ValueBytes = 100;

    public KvBytes this[int number] => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{number:D9}");

    public int NumberOf(KvBytes key) => Utf8Parser.TryParse(key.Memory.Span[Prefix.Length..], out int number, out _)
        ? number : throw new BenchException($"The key {key} was not written by the benchmark.");

    /// <summary>Writes each key once with a random value.</summary>
    public Task FillAsync(KvKeyspace keyspace, int valueBytes, CancellationToken cancellationToken) =>
        new SdkStore(keyspace).FillAsync(this, valueBytes, cancellationToken);
}
