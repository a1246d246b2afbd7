namespace KvStore.Node.Balancing;

/// <summary>Why the planner begins a hand-off.</summary>
internal enum BalanceGoal
{
    Load,
    Size,
    Merge,
    Placement,
}
