using KvStore.Client;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>Tests the limits on the number and the length of a keyspace's spread prefixes.</summary>
internal sealed class SpreadPrefixes : ILimit
{
    private const string Keyspace = "spread";
    private const int Count = 1024, PrefixBytes = 256;

    public async Task FillAsync(LimitClients clients)
    {
        await clients.Sdk.Keyspaces.CreateAsync(Keyspace, new() { Sharding = KvSharding.ByPrefix });
        await ExpectAsync(Invalid, $"limit is {PrefixBytes}", () => SpreadAsync(clients, 0, PrefixBytes + 1));
        await LimitClients.RepeatAsync(Count, 16, i => SpreadAsync(clients, i));
        await CheckAsync(clients);
    }

    public Task CheckAsync(LimitClients clients) =>
        ExpectAsync(Precondition, $"limit of {Count}", () => SpreadAsync(clients, Count));

    private static Task SpreadAsync(LimitClients clients, int number, int bytes = PrefixBytes) =>
        clients.Sdk.Cluster.SpreadPrefixAsync($"{number}/".PadLeft(bytes, '.'), Keyspace);
}
