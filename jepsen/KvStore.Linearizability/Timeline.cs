using KvStore.Linearizability.Drawing;

namespace KvStore.Linearizability;

/// <summary>
/// Draws the result of a check as a self-contained HTML page, with a row per client and a bar per operation.
/// </summary>
public static class Timeline
{
    /// <summary>
    /// Writes the page. For a violation, it shows the operations on the affected keys around the offending operation.
    /// For an undecided history, it shows the first undecided keys, and for a linearizable history, the first
    /// operations. The page shows at most about 600 operations and states how many were omitted.
    /// </summary>
    /// <param name="result">The result to draw.</param>
    /// <param name="writer">The destination, which must encode as UTF-8. It is neither flushed nor closed.</param>
    public static void Write(CheckResult result, TextWriter writer)
    {
        ArgumentNullException.ThrowIfNull(result);
        ArgumentNullException.ThrowIfNull(writer);
        var selection = TimelineSelection.Of(result);
        new TimelinePage(result, selection, TimelineLayout.Of(selection.Bars)).Write(writer);
    }
}
