namespace KvStore.Raft;

/// <summary>How a membership change uses joint consensus. The numeric values are persisted.</summary>
public enum ConfigurationTransition : byte
{
    /// <summary>
    /// Applies the change directly if at most one voter changes. Otherwise enters a joint configuration and leaves it
    /// automatically.
    /// </summary>
    Automatic = 1,
    JointImplicit = 2,
    JointExplicit = 3,
    /// <summary>Leaves a joint configuration. Such a change has no steps.</summary>
    LeaveJoint = 4,
}
