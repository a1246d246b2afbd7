namespace KvStore.StateMachine.Placement;

/// <summary>
/// The kind of failure that a group must survive without losing its quorum, weakest first. The numeric values are
/// persisted.
/// </summary>
public enum SurvivalGoal
{
    None = 0,
    Zone = 1,
    Region = 2,
}
