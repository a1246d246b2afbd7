using KvStore.Metamorphic.WholeStack.World;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>
/// Removes Prepares from the frames between nodes. Their commits stall while they hold the locks of their other parts,
/// and all groups keep serving the other transactions.
/// </summary>
internal sealed class LostPrepares(StackWorld world, Random random)
{
    private const double StallSecondsMax = 1.2, PatienceSeconds = 1;

    private readonly int _lostPerThousand = random.Next(1, 60);
    private readonly Dictionary<AttemptRecord, TimeSpan> _stalledUntil = [];
    private TaskCompletionSource? _nextStall;

    public async Task RunAsync(double seconds)
    {
        var network = world.Primary.Cluster.Network;
        network.Filter = (_, _, frame) =>
        {
            foreach (var call in frame.Calls.ToList())
                if (call.Command?.PreparePart is { } part && IsLost(part)) frame.Calls.Remove(call);
            return true;
        };

        await world.PassAsync(seconds);
        network.Filter = null;
    }

    /// <summary>
    /// Stalls the next commit that holds all locks except those of its last entries. Returns when that stall begins, or
    /// after a while if no such commit crosses the network.
    /// </summary>
    public async Task StallNextCommitAsync()
    {
        _nextStall = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await Task.WhenAny(_nextStall.Task, world.PassAsync(PatienceSeconds));
        _nextStall = null;
    }

    private bool IsLost(PreparePart part)
    {
        var attempt = part.Attempt;
        if (_nextStall is not null && AddsLastEntries(part) && _nextStall.TrySetResult())
        {
            _stalledUntil[attempt] = world.Now + TimeSpan.FromSeconds(random.NextDouble() * StallSecondsMax);
            world.Log(() => $"the Prepares of {attempt} are lost until {_stalledUntil[attempt].TotalSeconds:F3} s");
        }

        return world.Now < _stalledUntil.GetValueOrDefault(attempt) || random.Next(1000) < _lostPerThousand;
    }

    /// <summary>
    /// The ordered protocol locks the newest index last. If that part has no condition, all others have held, so the
    /// transaction is about to commit.
    /// </summary>
    private bool AddsLastEntries(PreparePart part)
    {
        var newestIndex = world.Primary.Core.NewestMap()!.Indexes.Max(index => index.Id.Value);

        return part.Attempt.IndexId == newestIndex
            && !part.NeverWaits
            && part.IndexChanges.Entries.Any(change => change.HasNewValue)
            && ParticipantExecutor.Parse(part).All(share => share.Compares.Count == 0);
    }
}
