using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Raft;
using KvStore.Simulation.Faults;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Failover;

/// <summary>
/// Checks how long locks wait: after a release while disks are slow, at an isolated node, and when a group that their
/// holder has used is lost.
/// </summary>
internal sealed class LockFaultsRun(ulong seed, ReplicatedCluster cluster)
{
    private const string Fragile = "fragile";
    private const int Releases = 8;
    private static readonly string[] Keys = ["a", "h", "o", "u"];
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };

    private readonly VirtualRandom _random = VirtualRandom.Stream(seed, "lock-faults");

    private VirtualCluster World => cluster.World;

    /// <summary>Returns a summary of the run. Consecutive seeds take turns at the faults.</summary>
    /// <exception cref="ViolationException">A lock has waited for too long, or not long enough.</exception>
    public static async Task<string> RunAsync(ulong seed)
    {
        using var cluster = new ReplicatedCluster(seed, ["eu", "eu", "eu", "eu"]);
        var run = new LockFaultsRun(seed, cluster).RunAsync();
        await cluster.Time.DriveAsync(run);
        return await run;
    }

    private async Task<string> RunAsync()
    {
        foreach (var node in World.Nodes) cluster.Start(node);
        await cluster.WaitUntilReadyAsync();
        await cluster.Time.PassAsync(1);

        return await ((seed % 3) switch
        {
            0 => ReleaseWithSlowDisksAsync(),
            1 => new IsolatedCalls(cluster, _random).CheckAsync(),
            _ => LoseGroupAsync(),
        });
    }

    private async Task<string> ReleaseWithSlowDisksAsync()
    {
        var syncMs = 1 << (3 + _random.Next(7));
        foreach (var node in World.Nodes.Where(_ => _random.Chance(60))) SlowDisk.Slow(node, syncMs);
        await using var client = Connect(_random.Pick(World.Nodes));

        for (var round = 0; round < Releases; round++)
        {
            // A wait that is shorter than the hand-over must not be worse than none.
            var held = _random.Chance(70) ? await client.Locks.TryAcquireAsync("only", Long)
                : await client.Locks.AcquireAsync("only", Long with { Wait = TimeSpan.FromMilliseconds(1) });
            if (held is null) throw new ViolationException($"the lock is not free after release {round}");

            foreach (var key in Keys) await client.PutAsync(key, "1", new() { Fence = held.Fence });
            await (_random.Chance(50) ? held.ReleaseAsync() : held.DisposeAsync().AsTask());
        }
        return $"{Releases} releases with syncs of {syncMs} ms";
    }

    /// <summary>The holder and the only replica of a keyspace die. Only a fence there may hold up a lock.</summary>
    private async Task<string> LoseGroupAsync()
    {
        var holder = Connect(_random.Pick(World.Nodes));
        var (group, host) = await CreateFragileKeyspaceAsync(holder);
        var options = new KvLockOptions { TimeToLive = TimeSpan.FromSeconds(2 + _random.Next(8)) };
        var blocker = await holder.Locks.AcquireAsync("queued", Long);
        var leased = await holder.Locks.AcquireAsync("leased", options);
        var fenced = await holder.Locks.AcquireAsync("fenced", options);
        await new Client.Internal.Locks.LockCalls(holder).JoinQueueAsync("queued", leased.Lease, value: default,
            CancellationToken.None);
        await blocker.ReleaseAsync();
        await holder.Keyspace(Fragile).PutAsync("a", "1", new() { Lease = leased.Lease });
        await holder.Keyspace(Fragile).PutAsync("b", "1", new() { Fence = fenced.Fence });
        if (_random.Chance(50)) await holder.Keyspace(Fragile).DeleteAsync("a");
        await cluster.CrashAsync(host);
        await holder.DisposeAsync();

        await using var rival = Connect(_random.Pick(World.Nodes.Where(node => node != host).ToList()));
        var patient = Long with { Wait = options.TimeToLive + TimeSpan.FromSeconds(10) };
        await rival.Locks.AcquireAsync("leased", patient);
        await rival.Locks.AcquireAsync("queued", patient);

        var began = cluster.Time.Elapsed;
        if (await rival.Locks.TryAcquireAsync("fenced", Long) is not null)
            throw new ViolationException($"a lock was granted although group {group} may accept its last token");
        if (cluster.Time.Elapsed - began > TimeSpan.FromSeconds(1))
            throw new ViolationException("an attempt without a wait has waited for a group without a quorum");
        if (await rival.Locks.DescribeAsync("fenced") is not { PendingGroups: [var named] } || named != group.Value)
            throw new ViolationException($"the lock's description does not name group {group}");

        cluster.Start(host);
        await rival.Locks.AcquireAsync("fenced", patient);
        return $"group {group} was lost with node {host.Id}";
    }

    private async Task<(GroupId Group, VirtualNode Host)> CreateFragileKeyspaceAsync(KvClient client)
    {
        await client.Keyspaces.CreateAsync(Fragile);
        var keyspace = await client.Keyspaces.PlaceAsync(Fragile, new() { Replicas = 1 });
        while (true)
        {
            var group = World.Map.Find(World.Map.Resolve(new(keyspace.Id), "a"u8)!.Group)!;
            if (group is { Replicas: [var only], Wanted.Count: 0 })
                return (group.Id, World.Nodes.First(node => node.Id == only.Node));
            await cluster.Time.PassAsync(0.5);
        }
    }

    private KvClient Connect(VirtualNode node) => new([ReplicatedCluster.AddressOf(node.Id)], new(),
        url => cluster.ChannelTo(
            World.Nodes.First(each => url.EndsWith(ReplicatedCluster.AddressOf(each.Id), StringComparison.Ordinal))));
}
