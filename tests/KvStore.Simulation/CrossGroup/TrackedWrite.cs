namespace KvStore.Simulation.CrossGroup;

/// <summary>A transaction or a plain put, and what its client learned about it.</summary>
/// <param name="Id">The write's id, which is appended to each value (see <see cref="ValueTag"/>).</param>
internal sealed record TrackedWrite(long Id)
{
    /// <summary>
    /// The possible outcomes of this write, each as the sorted list of keys that it puts. An empty list stands for an
    /// outcome without any effect. Only one list remains once the client knows the outcome.
    /// </summary>
    public required List<List<string>> Possible { get; set; }

    /// <summary>
    /// The previous values that the response reports for the puts of this write. Null means that the key was absent.
    /// </summary>
    public List<(string Key, string? Value)> Replaced { get; } = [];

    /// <summary>The ids of the writes that this transaction has read from.</summary>
    public List<long> ReadFrom { get; } = [];

    public long AcknowledgedAt { get; set; } = long.MaxValue;
}
