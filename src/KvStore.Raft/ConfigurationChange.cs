namespace KvStore.Raft;

/// <summary>
/// A membership change, made of steps that are applied atomically. A change of more than one voter goes through a joint
/// configuration.
/// </summary>
public sealed record ConfigurationChange(IReadOnlyList<ConfigurationChange.Step> Steps,
    ConfigurationTransition Transition = ConfigurationTransition.Automatic)
{
    /// <summary>
    /// One step of a change. AddLearner demotes an existing voter, and AddVoter promotes an existing learner. Removing
    /// a replica that is not a member has no effect.
    /// </summary>
    public readonly record struct Step(StepKind Kind, ReplicaId Replica);

    /// <summary>The kind of a step. The numeric values are persisted.</summary>
    public enum StepKind : byte { AddVoter = 1, AddLearner = 2, Remove = 3 }

    /// <summary>The change that leaves a joint configuration.</summary>
    public static readonly ConfigurationChange Leave = new([], ConfigurationTransition.LeaveJoint);
}
