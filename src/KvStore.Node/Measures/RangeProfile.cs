namespace KvStore.Node.Measures;

/// <summary>How a range's bytes and load are distributed over its keys, as its leader has sampled them.</summary>
/// <param name="Cuts">Permitted cuts, in key order.</param>
/// <param name="LargePrefixes">The largest units that could be spread, with their fraction of the bytes.</param>
internal sealed record RangeProfile(IReadOnlyList<RangeCut> Cuts,
    IReadOnlyList<(ReadOnlyMemory<byte> Prefix, double Fraction)> LargePrefixes)
{
    public static readonly RangeProfile Empty = new([], []);

    /// <summary>Why no cut can divide the load, or null if one can or if the range has little load.</summary>
    public RangeAdvice? Hotspot { get; init; }
}
