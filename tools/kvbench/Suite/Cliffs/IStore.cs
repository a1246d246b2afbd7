using KvStore.Bench.Suite.Scale;
using KvStore.Client;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>A running cluster of KvStore or etcd, with a client.</summary>
internal interface IStore
{
    /// <summary>The CPU time of all nodes together.</summary>
    TimeSpan CpuTime { get; }

    /// <summary>Writes each key once, as fast as the store allows.</summary>
    Task FillAsync(NumberedKeys keys, byte[] value);

    ValueTask<bool> ExistsAsync(KvBytes key);

    ValueTask PutAsync(KvBytes key, byte[] value);

    /// <summary>Reads the first entries of an interval, and returns their keys.</summary>
    ValueTask<List<KvBytes>> ScanAsync(KvRange range, int limit);

    /// <summary>Deletes the keys with as few interval deletions as the store allows.</summary>
    Task DeleteIntervalAsync(NumberedKeys keys);
}
