namespace KvStore.Simulation.Consensus;

/// <summary>
/// A violation that a check of a simulated group has found, as opposed to an assertion of the product.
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
