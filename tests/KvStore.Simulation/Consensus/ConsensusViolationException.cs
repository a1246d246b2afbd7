namespace KvStore.Simulation.Consensus;

/// <summary>
/// Thrown when a check of a simulated Raft group finds a violation. A failed assertion in the production code throws
/// <c>InvariantViolationException</c> instead.
/// </summary>
internal sealed class ConsensusViolationException(string message) : Exception(message);

/// <summary>The group made no progress after all faults had ended.</summary>
internal sealed class NoProgressException(string message) : Exception(message);

internal static class Check
{
    public static void That(bool condition, string otherwise)
    {
        if (!condition) throw new ConsensusViolationException(otherwise);
    }
}
