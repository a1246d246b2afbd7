namespace KvStore.Node.HandOffs;

/// <summary>Why a step of a hand-off has not succeeded.</summary>
internal enum StepFailure
{
    /// <summary>This node's leadership, replica or map has changed, so the hand-off must be re-evaluated.</summary>
    Outdated,
    /// <summary>The group has not answered in time.</summary>
    Unanswered,
    /// <summary>The group cannot take part in the hand-off.</summary>
    Refused,
    /// <summary>The group has already applied the outcome.</summary>
    Ended,
}
