using KvStore.Node.Calls;
using KvStore.Node.HandOffs;
using KvStore.Node.Reports;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Balancing;

/// <summary>
/// Runs the balancing planner on the leader of the meta group. Each round collects the range reports of the group
/// leaders, computes a plan on the hand-off worker, and proposes the planned splits, moves and merges.
/// <see cref="BalancingTasks"/> starts the rounds, one at a time. Thread-safe.
/// </summary>
internal sealed class Balancer(HandOffServices services, RangeReports reports, Func<DateTimeOffset> wallClock)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private List<TaskCompletionSource<BalanceReport?>> _readers = [];
    private LeaderTermState? _termState;
    private bool _isRunning;

    /// <summary>The balancer's state during one term as the leader.</summary>
    private sealed class LeaderTermState(Term term, BalancingInputBuilder surveyor)
    {
        public Term Term { get; } = term;
        public BalancingInputBuilder Surveyor { get; } = surveyor;
        public BalanceReport? Report { get; set; }
        public MonotonicTime NextRound { get; set; }
    }

    public BalancingPolicy Policy => services.Options.BalancingPolicy;

    /// <summary>The outcome of the last round, or null if this node does not lead the meta group.</summary>
    public BalanceReport? Latest
    {
        get
        {
            lock (_lock) return _termState?.Report;
        }
    }

    public bool HasReaders
    {
        get
        {
            lock (_lock) return _readers.Count > 0;
        }
    }

    /// <summary>The time until the next round, unless the map changes. It is short after hand-offs.</summary>
    public static TimeSpan IntervalAfter(ClusterSurvey survey) => TimeSpan.FromSeconds(
        survey.Map.Policies.Misplaced.Count > 0 ? 1
        : survey.Map.Balancing != BalancingMode.On ? 15
        : survey.History.HasEntriesSince(survey.Now + TimeSpan.FromSeconds(-15)) ? 1 : 5);

    /// <summary>Runs a round soon and returns its outcome, or null if this node does not lead the meta group.</summary>
    public Task<BalanceReport?> ReadAsync()
    {
        var reader = new TaskCompletionSource<BalanceReport?>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock) _readers.Add(reader);
        return reader.Task;
    }

    /// <summary>Turns balancing on or pauses it. Any node can do so.</summary>
    /// <exception cref="NodeException">The meta group has refused the change, or did not answer.</exception>
    public Task SetModeAsync(BalancingMode mode, MonotonicTime deadline)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        services.Calls.Call(GroupId.Meta, new GroupCommand { ChangeClusterMap = new() { SetBalancing = (uint)mode } },
            deadline, CallRetry.UntilAnswered, (_, result, error) =>
            {
                if (error is null && result.Status == CommandStatus.Ok) done.SetResult();
                else done.SetException(new NodeException(error ?? NodeError.OfRefusedChange(result)));
            });
        return done.Task;
    }

    /// <summary>Discards the observations that this node made as the leader.</summary>
    public void Resign()
    {
        lock (_lock)
        {
            _termState = null;
            foreach (var reader in _readers) reader.SetResult(null);
            _readers.Clear();
        }
    }

    /// <summary>Starts a round if one is due.</summary>
    /// <param name="term">The term in which this node leads the meta group.</param>
    /// <param name="map">The newest map.</param>
    /// <param name="history">The ended hand-offs, including those of this map.</param>
    /// <param name="liveNodes">Returns the nodes that respond. It is called before this method returns.</param>
    /// <param name="now">The current time.</param>
    public void Run(Term term, ClusterMap map, HandOffHistory history, Func<HashSet<NodeId>> liveNodes,
        MonotonicTime now)
    {
        LeaderTermState termState;
        List<TaskCompletionSource<BalanceReport?>> readers;
        lock (_lock)
        {
            if (_termState?.Term != term) _termState = new LeaderTermState(term, new BalancingInputBuilder(Policy));
            termState = _termState;
            var hasChanged = (map.Balancing == BalancingMode.On || map.Policies.Misplaced.Count > 0)
                && map.Revision != termState.Report?.Map.Revision;
            if (_isRunning || (now < termState.NextRound && !hasChanged && _readers.Count == 0)) return;
            (_isRunning, readers, _readers) = (true, _readers, []);
        }
        var live = liveNodes();
        reports.Collect(map, now + CallTimeout, collected => services.Worker.Post(() =>
        {
            var survey = termState.Surveyor.Survey(map, collected, live, history, services.Worker.Now);
            var report = new BalanceReport(survey, Planner.Plan(survey, Policy), collected,
                RangeAdvisor.Advise(map, collected, Policy));
            foreach (var reader in readers) reader.SetResult(report);
            BeginSteps(termState, report, 0);
        }));
    }

    /// <summary>
    /// Proposes the plan's steps. The round ends only when they are in the map, so that the next round does not plan
    /// them again.
    /// </summary>
    private void BeginSteps(LeaderTermState termState, BalanceReport report, int index)
    {
        // Stop proposing if this node is no longer the leader, because the plan could duplicate the new leader's work.
        if (index == report.Plan.Steps.Count || services.View().Find(GroupId.Meta)?.View.IsLeader != true)
        {
            EndRound(termState, report);
            return;
        }
        var step = report.Plan.Steps[index];
        termState.Surveyor.NoteBegun(step);
        var begin = step.ToCommand(report.Map, wallClock().ToUnixTimeMilliseconds());
        services.Calls.Call(GroupId.Meta, new GroupCommand { ChangeClusterMap = begin },
            services.Worker.Now + CallTimeout, CallRetry.UntilAnswered, (_, result, error) => services.Worker.Post(() =>
            {
                if (error is null && result.Status == CommandStatus.Ok)
                    BalancingLogMessages.Begun(
                        services.Logger, (long)result.Id, step.Range.Id, step.Range.Group, step.Target, step.Reason);
                else BalancingLogMessages.NotBegun(
                    services.Logger, step.Range.Id, error?.Message ?? result.DescribeRefusal());
                BeginSteps(termState, report, index + 1);
            }));
    }

    private void EndRound(LeaderTermState termState, BalanceReport report)
    {
        var next = services.Worker.Now + IntervalAfter(report.Survey);
        lock (_lock) (termState.Report, termState.NextRound, _isRunning) = (report, next, false);
    }
}
