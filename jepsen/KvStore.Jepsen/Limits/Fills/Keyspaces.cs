using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>Tests the limits on the number of keyspaces in a cluster and on the length of their names.</summary>
internal sealed class Keyspaces : ILimit
{
    private const int Count = 256, NameLength = 63;

    public async Task FillAsync(LimitClients clients)
    {
        await ExpectAsync(Invalid, $"1 to {NameLength}", () => CreateAsync(clients, 0, NameLength + 1));
        var existing = (await clients.Sdk.Keyspaces.ListAsync()).Count;
        await LimitClients.RepeatAsync(Count - existing, 16, i => CreateAsync(clients, i));
        await CheckAsync(clients);
    }

    public Task CheckAsync(LimitClients clients) =>
        ExpectAsync(Precondition, $"limit of {Count} keyspaces", () => CreateAsync(clients, Count));

    private static Task CreateAsync(LimitClients clients, int number, int length = NameLength) =>
        clients.Sdk.Keyspaces.CreateAsync($"{number}".PadLeft(length, 'k'));
}
