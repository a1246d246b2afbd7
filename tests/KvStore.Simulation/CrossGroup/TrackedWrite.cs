namespace KvStore.Simulation.CrossGroup;

/// <summary>A transaction or a plain put, and what its client learned about it.</summary>
/// <param name="Id">Every value that it puts ends with this number (see <see cref="ValueTag"/>).</param>
internal sealed record TrackedWrite(long Id)
{
    /// <summary>
    /// The sets of keys that this write may have put, each in key order. An empty set means that the write may have had
    /// no effect. Only one set remains once the client knows the outcome.
    /// </summary>
    public required List<List<string>> Possible { get; set; }

    /// <summary>
    /// The previous values that the response reports for the puts of this write. Null means that the key was absent.
    /// </summary>
    public List<(string Key, string? Value)> Replaced { get; } = [];

    /// <summary>The ids of the writes whose values the gets of this transaction returned.</summary>
    public List<long> ReadFrom { get; } = [];

    public long AcknowledgedAt { get; set; } = long.MaxValue;
}
