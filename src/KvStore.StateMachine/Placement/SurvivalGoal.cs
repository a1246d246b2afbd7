namespace KvStore.StateMachine.Placement;

/// <summary>The failure after which a group must keep its quorum, weakest first. Persisted numbers.</summary>
public enum SurvivalGoal
{
    None = 0,
    Zone = 1,
    Region = 2,
}
