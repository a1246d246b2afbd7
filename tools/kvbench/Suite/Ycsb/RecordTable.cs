using System.Text;
using KvStore.Bench.Data;
using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.Ycsb;

/// <summary>Numbered records in one store, and YCSB's operations on them. Thread-safe.</summary>
internal sealed class RecordTable(IStore store, IServers servers)
{
    private const int FieldBytes = 100, RecordBytes = 10 * FieldBytes, ScanLengthMax = 100, Loaders = 64;
    private readonly Lock _lock = new();

    /// <summary>
    /// The numbers of the inserts that were acknowledged while an insert with a lower number was still pending.
    /// </summary>
    private readonly HashSet<long> _early = [];

    /// <summary>Every record with a number below <see cref="_stored"/> exists.</summary>
    private long _stored;
    private long _loaded, _inserts;

    public string StoreName => store.Name;

    public IServers Servers => servers;

    public static byte[] KeyOfHash(ulong hash) => Encoding.ASCII.GetBytes($"user{hash:x16}");

    public async Task LoadAsync(int records, CancellationToken interrupted)
    {
        var options = new ParallelOptions { MaxDegreeOfParallelism = Loaders, CancellationToken = interrupted };
        await Parallel.ForAsync(0, records, options, (_, _) => InsertAsync());
        _loaded = records;
    }

    /// <exception cref="BenchException">The store did not return a record that it had acknowledged.</exception>
    public async ValueTask RunAsync(Operation operation)
    {
        switch (operation)
        {
            case Operation.Read: await ReadAsync(PopularKey()); break;
            case Operation.ReadLatest: await ReadAsync(KeyOf(Zipfian.Latest(Volatile.Read(ref _stored)))); break;
            case Operation.Update: await store.PutAsync(PopularKey(), RandomValues.Create(RecordBytes)); break;
            case Operation.Insert: await InsertAsync(); break;
            case Operation.Scan: await ScanAsync(PopularKey(), Random.Shared.Next(1, ScanLengthMax + 1)); break;
            case Operation.ReadModifyWrite: await ReadModifyWriteAsync(PopularKey()); break;
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>> ReadAsync(byte[] key) =>
        await store.GetAsync(key) is { Length: RecordBytes } record ? record
            : throw new BenchException($"The record {Encoding.ASCII.GetString(key)} is incomplete.");

    private async ValueTask ScanAsync(byte[] start, int limit)
    {
        var count = (await store.ScanAsync(KvRange.From(start), limit)).Count;
        if (count < 1 || count > limit)
            throw new BenchException($"A scan of up to {limit} records from an existing key returned {count}.");
    }

    /// <summary>
    /// Reads a record, changes one field and writes the record back. As in YCSB, the write does not check that the
    /// record is unchanged.
    /// </summary>
    private async ValueTask ReadModifyWriteAsync(byte[] key)
    {
        var record = (await ReadAsync(key)).ToArray();
        Random.Shared.NextBytes(record.AsSpan(FieldBytes * Random.Shared.Next(RecordBytes / FieldBytes), FieldBytes));
        await store.PutAsync(key, record);
    }

    private async ValueTask InsertAsync()
    {
        var number = Interlocked.Increment(ref _inserts) - 1;
        await store.PutAsync(KeyOf(number), RandomValues.Create(RecordBytes));
        lock (_lock)
        {
            _early.Add(number);
            while (_early.Remove(_stored)) Interlocked.Increment(ref _stored);
        }
    }

    /// <summary>
    /// Chooses a key with a Zipfian distribution. Only the initially loaded records are candidates, so that later
    /// inserts do not change which records are popular.
    /// </summary>
    private byte[] PopularKey() => KeyOf(Zipfian.Scrambled(_loaded));

    private static byte[] KeyOf(long number) => KeyOfHash(Zipfian.Hash(number));
}
