using KvStore.Node;
using KvStore.Node.Locks;
using KvStore.Raft;
using KvStore.Simulation.Checks;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine.Locks;

namespace KvStore.Simulation.Clients;

/// <summary>
/// Observes an election at one node, as the server does for its callers. The observer reads the election's state at the
/// start and after each change notification, until the node dies or a read fails.
/// </summary>
internal sealed class ElectionObserver(SimulatedClient client, ElectionCheck check, VirtualNode node)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReadMax = TimeSpan.FromSeconds(5);
    /// <summary>The delay from the node to the observer.</summary>
    private static readonly TimeSpan Way = TimeSpan.FromMicroseconds(300);

    private readonly ElectionCaller _caller = new(client);
    private TaskCompletionSource? _wake;
    private int _changes;

    private SimulationRun Run => client.Run;

    public NodeId Node => node.Id;

    /// <summary>The last observed state, or null before the first.</summary>
    public Sighting? Last { get; private set; }

    public async Task ObserveAsync(Func<bool> isDone)
    {
        if (!node.IsUp || node.IsFrozen) return;
        var life = node.Life;
        _changes++;
        if (Watch(life) is not { } watch) return;
        var seen = 0;
        while (!life.HasEnded && !isDone() && !Run.IsHalted)
        {
            if (_changes == seen)
            {
                await WakeAsync();
                continue;
            }
            var changes = _changes;
            var called = client.Time;
            var reply =
                await Run.ClientNetwork.CallAsync<LockDescription>(node, ReadMax,
                    (at, answer) => _caller.Describe(at, check.Election, answer));
            if (!reply.IsAnswered || life.HasEnded) break;
            seen = changes;
            if (Last is null || !Last.IsOf(reply.Answer!)) Run.OperationAnswered();
            Last = check.Seen(called, client.Time, reply.Answer!);
        }
        // Dispose of the watch only if its node is still running. A dead node has nothing to release.
        if (!life.HasEnded) watch.Dispose();
    }

    private LockChangeSubscription? Watch(NodeLife life)
    {
        try
        {
            return node.Node.Locks.Watch(check.Election, () =>
            {
                if (life.HasEnded) return;
                _changes++;
                // The notification arrives in the middle of a worker iteration, so the observer is woken later.
                Run.Cluster.Clock.After(Way, () => _wake?.TrySetResult());
            });
        }
        catch (Exception refused) when (refused is NodeException or LifeEndedException)
        {
            return null;
        }
    }

    private async Task WakeAsync()
    {
        var wake = _wake = new TaskCompletionSource();
        Run.Cluster.Clock.After(LookInterval, () => wake.TrySetResult());
        await wake.Task;
    }
}
