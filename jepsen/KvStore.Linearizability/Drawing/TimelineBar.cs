namespace KvStore.Linearizability.Drawing;

/// <summary>An operation to be drawn.</summary>
/// <param name="Operation">The operation.</param>
/// <param name="Role">How the operation relates to the verdict.</param>
/// <param name="Place">The operation's 1-based position in the valid order that was found, or 0.</param>
/// <param name="StateAfter">The values of the keys after the operation in that order, or null.</param>
internal sealed record TimelineBar(Operation Operation, BarRole Role, int Place = 0, string? StateAfter = null)
{
    public string Label => Place > 0 ? $"{Place} · {Operation.Describe()}" : Operation.Describe();

    /// <summary>
    /// The time at which the bar ends. It is null if the outcome is unknown: the operation may take effect at any later
    /// time, so the bar extends to the edge of the page.
    /// </summary>
    public long? End => Operation.Outcome is Outcome.Unknown ? null : Operation.Return ?? Operation.Call;
}
