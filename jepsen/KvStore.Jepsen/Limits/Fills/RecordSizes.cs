using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests the limits on key size, value size and TTL, in an ordinary keyspace and in an etcd keyspace.
/// </summary>
internal sealed class RecordSizes : ILimit
{
    public async Task FillAsync(LimitClients clients)
    {
        foreach (var (keyspace, key, value) in SizesOf(clients))
        {
            await clients.PutAsync(Key("record", key), value, keyspace);
            await ExpectAsync(Invalid, $"limit is {key}", () => clients.PutAsync(Key("record", key + 1), 0, keyspace));
            await ExpectAsync(Invalid, $"limit is {value}", () => clients.PutAsync(Key("record"), value + 1, keyspace));
        }
        await PutAsync(TtlMillisecondsMax);
        await ExpectAsync(Invalid, $"{TtlMillisecondsMax}", () => PutAsync(TtlMillisecondsMax + 1));

        Task PutAsync(ulong ttl) => clients.Kv.PutAsync(new PutRequest { Key = Key("ttl"), TtlMs = ttl }).ResponseAsync;
    }

    public async Task CheckAsync(LimitClients clients)
    {
        foreach (var (keyspace, key, value) in SizesOf(clients))
        {
            var found = await clients.Kv.GetAsync(new GetRequest { Keyspace = keyspace, Key = Key("record", key) });
            if (found.Kv?.Value.Length != value)
                throw new InvalidOperationException($"The largest record of the keyspace {keyspace} is lost.");
        }
    }

    private static (string Keyspace, int Key, int Value)[] SizesOf(LimitClients clients) =>
    [
        ("default", KeyBytesMax, Math.Min(clients.Sizes.ValueBytes, 3 * Mebibyte)),
        (EtcdKeyspace, clients.Sizes.ValueBytes, clients.Sizes.ValueBytes),
    ];
}
