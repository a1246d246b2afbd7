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
    /// Whether the call specified a range that has since been split or merged. Fetch a new cluster map and repeat the
    /// call for the new ranges. Only the calls that backups use specify a range.
    /// </summary>
    public bool IsRangeReplaced { get; init; }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
