namespace KvStore.Simulation.Updates;

/// <summary>One attempt to sell items, and what its client knows about the outcome.</summary>
internal sealed record Sale(long Id, int Items)
{
    /// <summary>Whether the sale is known to have had no effect.</summary>
    public bool HasFailed { get; set; }

    /// <summary>The reported number of the last item, and when it was reported. Null without a response.</summary>
    public (long Last, long At)? Acknowledged { get; set; }

    /// <summary>Whether a state that was read at a time may list this sale under these ascending numbers.</summary>
    public bool Permits(long[] numbers, long readAt) => numbers is [var first, ..]
        ? !HasFailed && numbers.Length == Items && numbers[^1] - first + 1 == Items
            && (Acknowledged is not { } known || known.Last == numbers[^1])
        : !(Acknowledged?.At < readAt);
}
