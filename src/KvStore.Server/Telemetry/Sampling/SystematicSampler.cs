namespace KvStore.Server.Telemetry.Sampling;

/// <summary>
/// Systematic sampling: selects each event of a sequence with the probability weight / threshold. The weights are
/// summed, starting from a random offset, and an event is selected whenever the sum crosses a multiple of the
/// threshold. A whole batch therefore needs only one random number.
/// </summary>
internal struct SystematicSampler(long threshold, long offset)
{
    /// <summary>
    /// The minimum weight. An event's weight is this constant plus the event's amount, such as its size in bytes.
    /// </summary>
    public const long BaseWeight = 1024;

    private long _offset = offset;

    /// <summary>The weight at which an event is always selected. It is a power of two.</summary>
    public readonly long Threshold => threshold;

    /// <summary>The weight of the last event that <see cref="Takes"/> has looked at.</summary>
    public long Weight { readonly get; private set; }

    /// <summary>Returns false if none of the next events, with this amount in total, would be taken.</summary>
    public readonly bool MayTake(int events, long amount) => _offset < events * BaseWeight + amount;

    /// <summary>Advances past the next event, and returns whether it is selected.</summary>
    public bool Takes(long amount)
    {
        Weight = BaseWeight + amount;
        var isTaken = _offset < Weight;
        _offset = (_offset - Weight) & (threshold - 1);
        return isTaken;
    }
}
