using KvStore.Node.Measures;
using KvStore.Node.Reports;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>The outcome of one round of the planner, for operators and metrics.</summary>
/// <param name="Survey">The planner's input.</param>
/// <param name="Plan">The planner's decision.</param>
/// <param name="Reports">The leaders' reports.</param>
/// <param name="Advice">Advice for operators about problems that balancing cannot solve.</param>
internal sealed record BalanceReport(ClusterSurvey Survey, BalancePlan Plan,
    IReadOnlyDictionary<RangeId, RangeReport> Reports, ILookup<RangeId, RangeAdvice> Advice)
{
    public ClusterMap Map => Survey.Map;
}
