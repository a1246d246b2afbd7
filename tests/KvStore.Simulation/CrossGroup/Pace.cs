using KvStore.Raft;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Faults;
using KvStore.Simulation.World;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Makes all clients act together: at regular intervals, and a few milliseconds before each planned fault. A commit
/// takes only milliseconds, so the commits of independent clients would rarely overlap each other or a fault.
/// </summary>
internal sealed class Pace(VirtualCluster cluster, FaultPlan plan)
{
    private static readonly TimeSpan Beat = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan LeadMax = TimeSpan.FromMilliseconds(12);
    private static readonly TimeSpan JitterMax = TimeSpan.FromMilliseconds(2);

    private readonly Queue<MonotonicTime> _beforeFaults = new();

    /// <summary>
    /// Schedules all clients to act together shortly before each planned fault. The times in the fault plan are
    /// relative to this call.
    /// </summary>
    public void Start()
    {
        var random = VirtualRandom.Stream(cluster.Seed, "pace");
        foreach (var fault in plan.Faults)
            _beforeFaults.Enqueue(cluster.Clock.Now + (fault.At - random.Between(TimeSpan.Zero, LeadMax)));
    }

    public Task WaitAsync(SimulatedClient client)
    {
        var now = cluster.Clock.Now;
        while (_beforeFaults.TryPeek(out var past) && past <= now) _beforeFaults.Dequeue();
        var wait = Beat - TimeSpan.FromTicks(now.Nanoseconds / TimeSpan.NanosecondsPerTick % Beat.Ticks);
        if (_beforeFaults.TryPeek(out var next) && next - now < wait) wait = next - now;
        return cluster.DelayAsync(wait + client.Random.Between(TimeSpan.FromMicroseconds(1), JitterMax));
    }
}
