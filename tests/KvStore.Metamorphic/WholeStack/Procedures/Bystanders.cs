using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// Clients that list the endpoints of both sites and are idle during a takeover, each in the middle of transactions.
/// Afterwards they must read the successor's writes, and their transactions must run again and lose no update.
/// </summary>
internal sealed class Bystanders(StackWorld world, Site standby)
{
    private const string Keyspace = "ledger";

    private readonly TaskCompletionSource _resumed = new();
    /// <summary>For each key, a transaction that returns whether its last attempt began after the takeover.</summary>
    private readonly Dictionary<string, Task<bool>> _transactions = [];
    private readonly HashSet<string> _written = [];
    private readonly List<KvClient> _clients = [];

    public async Task PrepareAsync()
    {
        _clients.AddRange(Connect(world.Primary, standby), Connect(standby, world.Primary));
        await using var writer = world.Connect(world.Primary);
        await writer.Keyspaces.CreateAsync(Keyspace);
        foreach (var key in Workloads.Workload.Zones)
        {
            if (world.Random.Chance(50) && _written.Add(key)) await writer.Keyspace(Keyspace).PutAsync(key, "a");
            var hasRead = new TaskCompletionSource();
            _transactions[key] = world.Random.Pick(_clients).Keyspace(Keyspace).RunAsync(async transaction =>
            {
                var isLate = _resumed.Task.IsCompleted;
                var entry = await transaction.GetAsync(key);
                hasRead.TrySetResult();
                await _resumed.Task;
                transaction.Put(key, $"{entry?.ValueText}c");
                return isLate;
            });
            await Task.WhenAny(hasRead.Task, _transactions[key]);
        }
        foreach (var key in _written) await writer.Keyspace(Keyspace).PutAsync(key, "ab");
    }

    /// <summary>Runs after the takeover, without faults.</summary>
    public async Task CheckAsync()
    {
        await using var newcomer = Connect(world.Primary, standby);
        await newcomer.PutAsync("a/site", "second");
        foreach (var client in _clients)
            if (await client.GetAsync("a/site") is null)
                throw new ViolationException("a client has read outdated data from the replaced primary");
        _resumed.SetResult();
        foreach (var (key, transaction) in _transactions)
        {
            if (!await transaction)
                throw new ViolationException("a transaction has committed with what it read from the replaced primary");
            var value = (await newcomer.Keyspace(Keyspace).GetAsync(key))?.ValueText;
            if (value != (_written.Contains(key) ? "abc" : "c"))
                throw new ViolationException($"a transaction across the takeover has left {key}={value}");
        }
        foreach (var client in _clients) await client.DisposeAsync();
    }

    private KvClient Connect(params Site[] sites) =>
        KvClient.Create(sites.Select(site => site.Endpoints()), world.Attach(new(), world.Application));
}
