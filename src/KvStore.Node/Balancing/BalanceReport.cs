using KvStore.Node.Measures;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>The outcome of one round of the planner, for operators and metrics.</summary>
/// <param name="Survey">What the planner has seen.</param>
/// <param name="Plan">What it has decided.</param>
/// <param name="Reports">The leaders' reports.</param>
/// <param name="Advice">The conditions that balancing cannot change.</param>
internal sealed record BalanceReport(ClusterSurvey Survey, BalancePlan Plan,
    IReadOnlyDictionary<RangeId, RangeReport> Reports, ILookup<RangeId, RangeAdvice> Advice)
{
    public ClusterMap Map => Survey.Map;
}
