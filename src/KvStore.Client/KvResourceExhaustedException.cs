namespace KvStore.Client;

/// <summary>
/// The cluster kept rejecting the call until its deadline, because a rate limit was reached or its queues, memory or
/// disk are full. A deletion that needs more memory than a node has free fails without waiting for the deadline.
/// </summary>
public sealed class KvResourceExhaustedException : KvException
{
    /// <summary>Creates the exception, for example in a test of code that handles it.</summary>
    public KvResourceExhaustedException(string message, KvOutcome outcome = KvOutcome.NotApplied,
        Exception? inner = null) : base(message, outcome, inner)
    {
    }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
