namespace KvStore.Bench.Suite.Ycsb;

/// <summary>The calls that the workloads need from a store. All reads are linearizable.</summary>
internal interface IRecordStore
{
    string Name { get; }

    /// <summary>Returns the value, or null if the key does not exist.</summary>
    ValueTask<ReadOnlyMemory<byte>?> GetAsync(byte[] key);

    ValueTask PutAsync(byte[] key, byte[] value);

    /// <summary>Reads at most <paramref name="limit"/> records from a key on, and returns their number.</summary>
    ValueTask<int> ScanAsync(byte[] start, int limit);
}
