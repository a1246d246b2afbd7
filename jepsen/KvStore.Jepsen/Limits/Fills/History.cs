using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>Writes as many revisions as a range retains, until the oldest revision is compacted.</summary>
internal sealed class History : ILimit
{
    private const int PutsPerLoad = 1000;

    public async Task FillAsync(LimitClients clients)
    {
        var oldest = new GetRequest { Key = Key("history") };
        oldest.Revision = (await clients.PutAsync(oldest.Key, 0)).Revision;
        await ReadAsync();
        await RepeatAsync(clients.Sizes.Revisions / PutsPerLoad, 4,
            i => clients.LoadAsync("history", i * PutsPerLoad, PutsPerLoad));
        // The leader compacts periodically, so the range exceeds the limit for a while.
        while (await Refusals.IsAcceptedAsync("Compacted", "revision", ReadAsync))
        {
            await clients.LoadAsync("history", 0, PutsPerLoad);
            await Task.Delay(50);
        }

        Task ReadAsync() => clients.Kv.GetAsync(oldest).ResponseAsync;
    }
}
