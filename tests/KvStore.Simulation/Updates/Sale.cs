namespace KvStore.Simulation.Updates;

/// <summary>One attempt to sell items, and what its client knows about the outcome.</summary>
internal sealed record Sale(long Id, int Items)
{
    /// <summary>Whether the sale is known to have had no effect.</summary>
    public bool HasFailed { get; set; }

    /// <summary>
    /// The sequence number that the response reported for the last sold item, and the time of that response. Null if no
    /// response has arrived.
    /// </summary>
    public (long Last, long At)? Acknowledged { get; set; }

    /// <summary>
    /// Whether a state of the shop is consistent with this sale. If the state contains the sale, the sale must not have
    /// failed and must have one consecutive number per item, ending with the acknowledged number if there is one. If
    /// the state lacks the sale, the sale must not have been acknowledged before the state was read.
    /// </summary>
    /// <param name="numbers">The sequence numbers that the state assigns to this sale, in ascending order.</param>
    /// <param name="readAt">The time at which the read of the state began.</param>
    public bool Permits(long[] numbers, long readAt) => numbers is [var first, ..]
        ? !HasFailed && numbers.Length == Items && numbers[^1] - first + 1 == Items
            && (Acknowledged is not { } known || known.Last == numbers[^1])
        : !(Acknowledged?.At < readAt);
}
