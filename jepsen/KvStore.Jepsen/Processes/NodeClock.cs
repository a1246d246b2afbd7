namespace KvStore.Jepsen.Processes;

/// <summary>The simulated skew of a node's clock.</summary>
/// <param name="AheadSeconds">A constant, non-negative offset.</param>
/// <param name="RatePartsPerMillion">The drift relative to the machine's clock. A negative value means slower.</param>
/// <param name="StrobeMilliseconds">The interval at which the drift changes sign, or 0 for a constant drift.</param>
internal sealed record NodeClock(int AheadSeconds, int RatePartsPerMillion, int StrobeMilliseconds)
{
    public static NodeClock Right { get; } = new(0, 0, 0);
}
