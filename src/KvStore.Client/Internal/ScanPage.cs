using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>One page of a scan.</summary>
/// <param name="Answer">The node's response.</param>
/// <param name="Covered">The interval whose keys are all in the page. It lies within one range.</param>
internal readonly record struct ScanPage(ScanResponse Answer, KvRange Covered)
{
    /// <summary>
    /// Whether the scanned interval extends beyond the first range that was read, so that its pages come from several
    /// snapshots. The value is the same on all pages of a scan.
    /// </summary>
    public bool HasSeveralSnapshots { get; init; }
}
