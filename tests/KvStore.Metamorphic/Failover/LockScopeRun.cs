using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Failover;

/// <summary>
/// Creates a keyspace again with the other lock scope while one node is cut off. A long-lived client of that node must
/// still agree with the other clients on the names of the keyspace's locks, and on the current map.
/// </summary>
internal sealed class LockScopeRun(ulong seed, ReplicatedCluster cluster)
{
    private const string Tenant = "tenant", Name = "billing";
    private const int Rounds = 2;
    private static readonly KvLockOptions Long = new() { TimeToLive = TimeSpan.FromHours(1) };

    private readonly VirtualRandom _random = VirtualRandom.Stream(seed, "lock-scope");

    /// <summary>Returns a summary of the run.</summary>
    /// <exception cref="ViolationException">The clients have used different locks.</exception>
    public static async Task<string> RunAsync(ulong seed)
    {
        using var cluster = new ReplicatedCluster(seed);
        var run = new LockScopeRun(seed, cluster).RunAsync();
        await cluster.Time.DriveAsync(run);
        return await run;
    }

    private async Task<string> RunAsync()
    {
        var (world, time) = (cluster.World, cluster.Time);
        foreach (var node in world.Nodes) cluster.Start(node);
        await cluster.WaitUntilReadyAsync();
        await time.PassAsync(1);
        var lagging = _random.Pick(world.Nodes);
        var others = world.Nodes.Where(node => node != lagging).ToList();
        await using var informed = Connect(_random.Pick(others));
        await using var uninformed = Connect(lagging);
        var ownsLocks = _random.Chance(50);
        await informed.Keyspaces.CreateAsync(Tenant, new() { OwnLocks = ownsLocks });
        for (var round = 0; round < Rounds; round++)
        {
            await (await uninformed.Locks.AcquireAsync(Name, Long)).ReleaseAsync();
            world.Network.Isolate(lagging.Id, others.Select(node => node.Id));
            await time.PassAsync(3);
            await informed.Keyspaces.DropAsync(Tenant);
            await informed.Keyspaces.CreateAsync(Tenant, new() { OwnLocks = ownsLocks = !ownsLocks });
            await using var held = await informed.Locks.AcquireAsync(Name, Long);

            var (rival, described) = (uninformed.Locks.TryAcquireAsync(Name), uninformed.Locks.DescribeAsync(Name));
            var map = uninformed.Cluster.CurrentMapAsync();
            await time.PassAsync(_random.Next(2000) / 1e3);
            world.Network.Heal();

            if (await rival is { } second)
                throw new ViolationException($"'{held.Fence.Lock}' and '{second.Fence.Lock}' are both held");
            if ((await described).Holder is null)
                throw new ViolationException($"the client of node {lagging.Id} does not see '{held.Fence.Lock}'");
            if ((await map).Keyspaces.SingleOrDefault(keyspace => keyspace.Name == Tenant)?.OwnLocks != ownsLocks)
                throw new ViolationException($"node {lagging.Id} has returned an outdated map as the current one");
            await cluster.WaitUntilReadyAsync();
        }
        return $"node {lagging.Id} missed {Rounds} changes of the lock scope";
    }

    private KvClient Connect(VirtualNode node) => new(["127.0.0.1:1"],
        new KvClientOptions { DefaultKeyspace = Tenant, Timeout = TimeSpan.FromSeconds(60) },
        _ => cluster.ChannelTo(node));
}
