namespace KvStore.Node.Scrubbing;

/// <summary>The status that the scrubber publishes for other threads.</summary>
internal sealed record ScrubStatus(ScrubProgress Progress)
{
    /// <summary>
    /// The total for the current pass, or for the last pass. Work from before the process started is not included.
    /// </summary>
    public long PassBytes { get; init; }

    /// <inheritdoc cref="PassBytes"/>
    public IReadOnlyList<ScrubFinding> PassFindings { get; init; } = [];

    public long BytesTotal { get; init; }

    public long FindingsTotal { get; init; }

    /// <summary>The number of findings that are still corrupt.</summary>
    public int Unrepaired { get; init; }
}
