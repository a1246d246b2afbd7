using KvStore.Node.Forwarding;

namespace KvStore.Simulation.World;

/// <summary>Replaces the thread pool and the handlers that serve the forwarded calls of one process.</summary>
internal sealed class VirtualForwardingHost(VirtualCluster cluster, VirtualNode node, Action<IncomingCall> serve)
    : IForwardingHost
{
    private readonly NodeLife _life = node.Life;
    private readonly VirtualRandom _random = VirtualRandom.Stream(cluster.Seed, $"thread pool of {node.Id}");

    /// <summary>Runs the work after a random delay, which reorders work items as a thread pool would.</summary>
    public void Defer(Action work) =>
        cluster.Clock.After(TimeSpan.FromMicroseconds(1 + _random.Next(300)), () => node.WhenThawed(() => Run(work)));

    public void Serve(IncomingCall call) => serve(call);

    private void Run(Action work)
    {
        try
        {
            if (!_life.HasEnded) work();
        }
        catch (LifeEndedException)
        {
            cluster.Trace.Line(() => $"node {node.Id} died over a forwarded call");
        }
    }
}
