using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>
/// Keeps creating, filling and dropping keyspaces on the primary, so that a backup or a standby has to follow them.
/// </summary>
internal sealed class Tenants : IAsyncDisposable
{
    private readonly StackWorld _world;
    private readonly KvClient _client;
    private readonly Task _running;
    private bool _isStopped;

    /// <param name="count">The number of concurrent tenants, which share nine names.</param>
    public Tenants(StackWorld world, int count = 3, int dropPercent = 70)
    {
        (_world, _client) = (world, world.Connect(world.Primary));
        _running = Task.WhenAll(Enumerable.Range(0, count)
            .Select(tenant => RunAsync($"guest-{count}-{tenant}", 9 / count, dropPercent)));
    }

    public async ValueTask DisposeAsync()
    {
        _isStopped = true;
        await _running;
        await _client.DisposeAsync();
    }

    private async Task RunAsync(string prefix, int names, int dropPercent)
    {
        while (!_isStopped)
        {
            var name = $"{prefix}-{_world.Random.Next(names)}";
            try
            {
                var created = await _client.Keyspaces.CreateAsync(name, new() { IfNotExists = true });
                await _client.Keyspace(name).PutAsync($"key-{_world.Now.Ticks}", "1");
                await _world.PassUpToAsync(0.5);
                if (_world.Random.Chance(dropPercent)) await _client.Keyspaces.DropAsync(created);
            }
            catch (KvException e)
            {
                // Any outcome will do, because a copy is compared with the primary's content.
                _world.Log(() => $"{name}: {e.Message}");
            }
            await _world.PassUpToAsync(_world.Primary.IsCalm ? 0.3 : 4);
        }
    }
}
