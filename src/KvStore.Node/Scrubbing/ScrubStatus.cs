namespace KvStore.Node.Scrubbing;

/// <summary>What the scrubber has published for other threads.</summary>
internal sealed record ScrubStatus(ScrubProgress Progress)
{
    /// <summary>Of the current pass, or of the last one. They count from the start of the process at most.</summary>
    public long PassBytes { get; init; }

    /// <inheritdoc cref="PassBytes"/>
    public IReadOnlyList<ScrubFinding> PassFindings { get; init; } = [];

    public long BytesTotal { get; init; }

    public long FindingsTotal { get; init; }

    /// <summary>The number of findings that are still corrupt.</summary>
    public int Unrepaired { get; init; }
}
