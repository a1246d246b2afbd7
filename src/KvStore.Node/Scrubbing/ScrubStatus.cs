namespace KvStore.Node.Scrubbing;

/// <summary>The status that the scrubber publishes for other threads.</summary>
internal sealed record ScrubStatus(ScrubProgress Progress)
{
    /// <summary>
    /// The result of the current pass, or of the last pass if none is running. It covers only the work done since the
    /// process started.
    /// </summary>
    public long PassBytes { get; init; }

    /// <inheritdoc cref="PassBytes"/>
    public IReadOnlyList<ScrubFinding> PassFindings { get; init; } = [];

    public long BytesTotal { get; init; }

    public long FindingsTotal { get; init; }

    /// <summary>The number of findings that are still corrupt.</summary>
    public int Unrepaired { get; init; }
}
