namespace KvStore.Bench.Suite.Scale;

/// <summary>One row of the table. The texts are formatted with the invariant culture when they are printed.</summary>
internal sealed record ScaleResult(FormattableString Load, FormattableString Measured, string Target, bool IsMet)
{
    /// <summary>
    /// Describes the first error: a failed call, a lost event or a repeated event. Null if there was none.
    /// </summary>
    public string? Fault { get; init; }
}
