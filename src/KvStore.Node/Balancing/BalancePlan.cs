namespace KvStore.Node.Balancing;

/// <summary>The hand-offs to begin now, and an explanation for operators.</summary>
internal sealed record BalancePlan(IReadOnlyList<PlannedStep> Steps, BalanceState State, string Summary);
