using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Procedures;

/// <summary>An operator's task that runs beside the workloads. The base class does nothing.</summary>
internal class Procedure(StackWorld world)
{
    protected StackWorld World => world;

    protected Site Primary => world.Primary;

    protected Operator Operator { get; } = new(world);

    /// <summary>The site that has the data once <see cref="DuringFaultsAsync"/> has finished.</summary>
    public virtual Site Serving => Primary;

    /// <summary>Runs before the clients connect.</summary>
    public virtual Task PrepareAsync() => Task.CompletedTask;

    /// <summary>Starts at a seeded time during the faults. The workloads continue until it has finished.</summary>
    public virtual Task DuringFaultsAsync() => Task.CompletedTask;

    /// <summary>Runs after the workloads have passed their checks, so it may lose data.</summary>
    public virtual Task AfterwardsAsync() => Task.CompletedTask;

    protected static void Require(bool condition, string violation)
    {
        if (!condition) throw new ViolationException(violation);
    }

    /// <summary>Returns the keyspaces, their indexes and their lasting keys, one per line.</summary>
    protected async Task<List<string>> ReadAllAsync(Site site)
    {
        await using var client = world.Connect(site);
        List<string> lines = [];
        foreach (var keyspace in (await client.Keyspaces.ListAsync()).Select(status => status.Keyspace))
        {
            if (keyspace.IsDropping || keyspace.Name is "system" or "etcd") continue;
            lines.Add($"{keyspace.Name} ({string.Join(", ", keyspace.Indexes.Select(index => index.Name))})");
            await foreach (var entry in client.Keyspace(keyspace.Name).ScanAsync(KvRange.All))
                if (entry.Lease == default) lines.Add($"{keyspace.Name} {entry.KeyText}={entry.ValueText}");
        }
        return lines;
    }

    protected async Task RequireContentAsync(Site site, List<string> expected)
    {
        var actual = await ReadAllAsync(site);
        var differences = expected.Except(actual).Select(line => $"-{line}")
            .Concat(actual.Except(expected).Select(line => $"+{line}")).Take(10).ToList();
        Require(differences.Count == 0, $"the content differs: {string.Join("; ", differences)}");
    }

    /// <summary>Requires that the site grants a lock, and accepts a write with it in every zone.</summary>
    protected async Task RequireServiceAsync(Site site)
    {
        await using var client = world.Connect(site);
        await using var held = await client.Locks.AcquireAsync("service");
        foreach (var zone in Workloads.Workload.Zones) await client.PutAsync(zone, "1", new() { Fence = held.Fence });
    }
}
