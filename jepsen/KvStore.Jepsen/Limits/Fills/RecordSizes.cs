using KvStore.Jepsen.Apis;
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
        await InBothKeyspacesAsync(clients, async api =>
        {
            var (key, value) = LimitsOf(clients, api);
            await api.PutAsync(Key("record", key - api.FramingBytes), Bytes(api.FramingBytes == 0 ? value : 0));
            await api.PutAsync(Key($"record/{api.Name}"), Bytes(value - api.FramingBytes));
            await ExpectAsync(Invalid, $"{key}", () => api.PutAsync(Key("record", key + 1), Bytes(0)));
            await ExpectAsync(Invalid, $"{value}", () => api.PutAsync(Key("record"), Bytes(value + 1)));
        });
        await clients.Apis.EachAsync<INativeApi>(NodeApis.DefaultKeyspace, async api =>
        {
            await PutAsync(TtlMillisecondsMax);
            await ExpectAsync(Invalid, $"{TtlMillisecondsMax}", () => PutAsync(TtlMillisecondsMax + 1));

            Task PutAsync(ulong ttl) => api.CommitAsync([new() { Put = new() { Key = Key("ttl"), TtlMs = ttl } }]);
        });
    }

    public Task CheckAsync(LimitClients clients) => InBothKeyspacesAsync(clients, async api =>
    {
        var (key, value) = LimitsOf(clients, api);
        if (await api.GetAsync(Key("record", key - api.FramingBytes)) is null
            || (await api.GetAsync(Key($"record/{api.Name}")))?.Length != value - api.FramingBytes)
            throw new InvalidOperationException("The longest key or the largest value is lost.");
    });

    private static async Task InBothKeyspacesAsync(LimitClients clients, Func<IApi, Task> test)
    {
        await clients.Apis.EachAsync(NodeApis.DefaultKeyspace, test);
        await clients.Apis.EachAsync(EtcdKeyspace, test);
    }

    private static (int Key, int Value) LimitsOf(LimitClients clients, IApi api) => api.Keyspace == EtcdKeyspace
        ? (clients.Sizes.ValueBytes, clients.Sizes.ValueBytes)
        : (KeyBytesMax, Math.Min(clients.Sizes.ValueBytes, 3 * Mebibyte));
}
