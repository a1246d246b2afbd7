using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>
/// A node, an application or a kvctl. Its code starts only from timers and messages, which wait while the process is
/// frozen and are dropped once it has ended. As a <see cref="TimeProvider"/>, it gives each timer to the process whose
/// code creates it, so one instance can serve as the ambient clock of all.
/// </summary>
/// <param name="node">The node that the process runs, or null.</param>
internal sealed class SimulatedProcess(StackWorld world, string name, NodeLife? node = null) : TimeProvider
{
    private static readonly AsyncLocal<SimulatedProcess?> Running = new();

    private readonly List<Action> _whenEnded = [];
    private bool _isKilled;

    public string Name => name;

    public NodeLife? Node => node;

    public bool HasEnded => _isKilled || node is { HasEnded: true };

    /// <summary>How late a timer may fire. Even an idle process misses the due time by up to a millisecond.</summary>
    public int TimerLatenessMs { get; init; } = 1;

    /// <summary>Runs whenever the process starts a call.</summary>
    public Action? Calling { get; set; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => world.ReadClock();

    public override DateTimeOffset GetUtcNow() => new(world.ReadClock(), TimeSpan.Zero);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var owner = node is null ? Running.Value ?? this : this;
        var timer = new Timer(world, () => callback(state), owner);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Adds the function that breaks one of the process's connections when it ends.</summary>
    public void Connect(Action reset) => _whenEnded.Add(reset);

    public void Disconnect(Action reset) => _whenEnded.Remove(reset);

    public void Kill()
    {
        _isKilled = true;
        foreach (var reset in _whenEnded.ToArray()) reset();
    }

    public void Run(Action action)
    {
        if (HasEnded) return;
        if (node is { Node.IsFrozen: true })
        {
            node.Node.WhenThawed(() => Run(action));
            return;
        }
        var outer = Running.Value;
        Running.Value = this;
        try
        {
            action();
        }
        finally
        {
            Running.Value = outer;
        }
    }

    private sealed class Timer(StackWorld world, Action fire, SimulatedProcess owner) : ITimer
    {
        private int _generation;
        private bool _isDisposed;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            var generation = ++_generation;
            if (dueTime == Timeout.InfiniteTimeSpan || _isDisposed) return !_isDisposed;
            var lateness = TimeSpan.FromMicroseconds(50 + world.Random.Next((1000 * owner.TimerLatenessMs) - 50));
            world.Clock.After(dueTime + lateness, () => owner.Run(() =>
            {
                if (generation != _generation) return;
                if (period > TimeSpan.Zero) Change(period, period);
                fire();
            }));
            return true;
        }

        public void Dispose() => (_isDisposed, _generation) = (true, _generation + 1);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
