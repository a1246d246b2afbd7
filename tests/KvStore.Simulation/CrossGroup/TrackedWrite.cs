namespace KvStore.Simulation.CrossGroup;

/// <summary>A transaction or a plain put, and what its client learned about it.</summary>
/// <param name="Id">Every value that it puts ends with this number (see <see cref="ValueTag"/>).</param>
internal sealed record TrackedWrite(long Id)
{
    /// <summary>
    /// The sets of keys that it may have put, each in key order. An empty set means that it may have had no effect. One
    /// set remains when the client has a definite answer.
    /// </summary>
    public required List<List<string>> Possible { get; set; }

    /// <summary>The values that its puts replaced, according to its answer. Null stands for an absent key.</summary>
    public List<(string Key, string? Value)> Replaced { get; } = [];

    /// <summary>The writes whose values its gets returned.</summary>
    public List<long> ReadFrom { get; } = [];

    public long AcknowledgedAt { get; set; } = long.MaxValue;
}
