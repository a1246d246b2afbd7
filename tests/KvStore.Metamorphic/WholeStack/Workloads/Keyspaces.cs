using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Creates, fills and drops keyspaces. A keyspace must not inherit the keys of an earlier namesake.</summary>
internal sealed class Keyspaces(StackWorld world) : Workload(world)
{
    private readonly Dictionary<Caller, string> _names = [];

    public override Task PrepareAsync(Caller caller) => Task.FromResult(_names[caller] = $"tenant-{_names.Count}");

    public override async Task StepAsync(Caller caller)
    {
        await World.PassUpToAsync(3);
        var (client, name) = (caller.Client, _names[caller]);
        if (await caller.TryAsync($"create {name}",
                () => client.Keyspaces.CreateAsync(name, new() { IfNotExists = true }), IsDropped)
            is not { IsDone: true, Value: var created })
            return;
        var (keys, key) = (client.Keyspace(name), $"key-{World.Now.Ticks}");
        var put = await caller.TryAsync($"put in {name}", () => keys.PutAsync(key, "1").AsTask(), IsDropped);
        await World.PassUpToAsync(2);
        if (World.Random.Chance(40)
            || !(await caller.DoAsync($"drop {name}", () => client.Keyspaces.DropAsync(created), IsDropped)).IsDone)
            return;
        var read = await caller.TryAsync($"get in {name}", () => keys.GetAsync(key).AsTask(), IsDropped);
        Require(!put.IsDone || read.Value is null, () => $"{key} is readable after the drop of {name}");
    }

    private static bool IsDropped(KvException error) => error is KvNotFoundException or KvPreconditionFailedException;
}
