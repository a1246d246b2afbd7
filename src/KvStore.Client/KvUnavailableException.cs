namespace KvStore.Client;

/// <summary>
/// No node could serve the call before its deadline, because no node was reachable or the range had no leader. The
/// message includes the last error.
/// </summary>
public sealed class KvUnavailableException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvUnavailableException(string message, KvOutcome outcome = KvOutcome.NotApplied, Exception? inner = null)
        : base(message, outcome, inner) { }

    /// <summary>
    /// Whether the call named a range that has been split or merged. Repeat it for the ranges of a new cluster map.
    /// Only the calls on which backups are built name a range.
    /// </summary>
    public bool IsRangeReplaced { get; init; }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
